package peer

import (
	"fmt"

	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/warning"
)

// This file tells the operator that the lock or the mark beside the journal is gone.

// lostFiles says which of these files a disk has lost since this process has marked it.
type lostFiles struct {
	lock bool // no disk is marked without the lock, and only the next process creates that file
	mark bool // the identity of the disk is lost, even if the node has written another mark since
}

// cause returns "" if no file is lost.
func (l lostFiles) cause(journal string) string {
	switch {
	case l.lock && l.mark:
		return fmt.Sprintf("%s.lock and %[1]s.disk are missing", journal)
	case l.lock:
		return journal + ".lock is missing"
	case l.mark:
		return journal + ".disk was deleted or damaged"
	}
	return ""
}

// remedy warns of a restart only where writes need the mark. A node without a quorum of disks would not serve again.
func (l lostFiles) remedy(writesNeedDisks bool) string {
	const withoutQuorum = "If writes fail because most hosts have lost the .disk file, run 'doozer backup', and see 'doozer help salvage'"
	switch {
	case !l.mark:
		return "restart this node, which creates the .lock file"
	case l.lock && writesNeedDisks:
		return "if a volume is missing, mount it. Otherwise restart this node, " +
			"but only if the cluster still takes writes, or after an escape. " + withoutQuorum
	case l.lock:
		return "if a volume is missing, mount it. Otherwise restart this node, but only if the cluster still takes writes"
	case writesNeedDisks:
		return "do not restart this node. If writes work, wait until the cluster has adopted this disk as a new one. " + withoutQuorum
	}
	return "wait until this node has written that file again"
}

// noteLostFiles takes the files that a look at the mark has missed, and logs a new loss.
func (s *running) noteLostFiles(missed lostFiles) {
	own, _ := s.core.Disks().Mark()
	if !s.hasMarked { // a new disk has neither file at first
		s.hasMarked = own.IsMarked
		return
	}
	record := s.core.Disks().Record()
	awaitsAdoption := record.Commits() && record.HasHost(s.config.Addr) && !record.Lists(own.ID)
	if s.lostFiles.mark && awaitsAdoption {
		missed.mark = true
	}
	cause := missed.cause(s.config.Journal)
	if cause != "" && missed != s.lostFiles {
		s.log.Warn("the disk of this host has lost a file", "cause", cause, "remedy", missed.remedy(s.writesNeedDisks()))
	}
	s.lostFiles = missed
}

// writesNeedDisks is also true after an escape, while a durable cluster waits for all its disks.
func (s *running) writesNeedDisks() bool { return s.config.Durable || s.core.Disks().Commits() }

// addLostFiles reports a loss. The loss is a problem only if writes wait for the disks.
func (s *running) addLostFiles(status *clusterstatus.Status) {
	cause, remedy := s.lostFiles.cause(s.config.Journal), s.lostFiles.remedy(s.writesNeedDisks())
	switch {
	case cause == "":
	case s.core.Disks().Commits():
		text := "the disk of " + s.config.Addr + " has lost a file: " + cause
		status.Add(clusterstatus.Problem{Text: text, Steps: []clusterstatus.Step{{Text: remedy}}})
	default:
		status.Warn(warning.Journal, cause+": "+remedy)
	}
}

// hasStartedWithoutMark is false for a backup, which has no record of disks and needs no mark.
func (s *seeking) hasStartedWithoutMark() bool {
	j := s.journal
	return s.former == nil && j.Quorum != "" && j.Damage == nil && j.Mark.Host == ""
}

// missingMarkAdvice is for a node that starts with the journal of a listed disk, and finds no mark.
func missingMarkAdvice(journal string) string {
	return journal + ".disk is missing or damaged: if you have moved the journal, stop doozerd, " +
		"move all files that begin with its name too, and start it again"
}

// explainOtherDisks returns the error of a single host whose disk is no quorum for the journal r.
func (e *nodeState) explainOtherDisks(r *Recovery) error {
	marks := e.marks()
	if marks == nil {
		return errOtherDisks
	}
	mark, err := marks.ReadMark()
	if err != nil || mark.Host != "" {
		return errOtherDisks
	}
	advice := missingMarkAdvice(e.config.Journal)
	if len(ctl.ParseDisks(r.Journal.Disks).All()) > 1 {
		return fmt.Errorf("%w. Also, %s", errOtherDisks, advice)
	}
	return fmt.Errorf("%s. Only if that file is gone permanently, see 'doozer help salvage'", advice)
}
