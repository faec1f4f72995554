package ctl

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/ha/doozerd/store"
)

// OriginPath names the clusters whose data a cluster has taken over, after an escape from a lost majority or a recovery
// from a journal. Members write it. Journals read it, to know whether they may continue.
const OriginPath = "/ctl/origin"

// IdentityPath has two ids after a clean shutdown without a disk quorum: that of the cluster, and the one that clients
// have seen before and still see. It does not apply to any other cluster.
const IdentityPath = "/ctl/identity"

// maxAncestors is how many ancestors the file names. A host can be off while its cluster is lost and recovered again and again. With a
// journal of a cluster that is no longer named, it would keep the others from recovering.
const maxAncestors = 512

// maxClusterID is the maximum length of the id of an ancestor, in bytes. With maxAncestors, it keeps the file small enough
// for a message between members.
const maxClusterID = 64

// epochBits is how many bits of a rev count within one epoch.
const epochBits = 32

// An Ancestor is a cluster that ended at a rev, when its data became that of another cluster.
type Ancestor struct {
	Cluster string // its id
	Rev     int64
}

// Ancestors are in the order of their time, the newest first.
type Ancestors []Ancestor

// ParseOrigin reads the content of the file. It skips invalid lines: releases before 1.3.0 let clients write them.
func ParseOrigin(body []byte) (a Ancestors) {
	for line := range strings.Lines(string(body)) {
		id, number, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		if rev, err := strconv.ParseInt(number, 10, 64); err == nil && isClusterID(id) && len(a) < maxAncestors {
			a = append(a, Ancestor{id, rev})
		}
	}
	return a
}

func isClusterID(id string) bool { return id != "" && len(id) <= maxClusterID }

// ValidOrigin returns the valid lines of the file.
func ValidOrigin(body []byte) string { return string(ParseOrigin(body).Append(nil)) }

// IsOfRecovery reports whether path is [OriginPath], [DisksPath] or [QuorumPath], or would make one of them a directory.
func IsOfRecovery(path string) bool {
	return slices.ContainsFunc([]string{OriginPath, DisksPath, QuorumPath, IdentityPath}, func(file string) bool {
		rest, found := strings.CutPrefix(path, file)
		return found && (rest == "" || rest[0] == '/')
	})
}

// Append appends the content of the file to dst: the id and the rev of one ancestor on each line.
func (a Ancestors) Append(dst []byte) []byte {
	for _, one := range a {
		dst = fmt.Appendf(dst, "%s %d\n", one.Cluster, one.Rev)
	}
	return dst
}

// With returns a with one more ancestor, the newest.
func (a Ancestors) With(cluster string, rev int64) Ancestors {
	return append(Ancestors{{cluster, rev}}, a[:min(len(a), maxAncestors-1)]...)
}

// Line returns a with the cluster that continues them at a rev. That one gets all revs of its epoch.
func (a Ancestors) Line(cluster string, rev int64) Ancestors {
	return a.With(cluster, rev|(1<<epochBits-1))
}

// CommonPrefix returns the rev up to which two lines have the same changes, or 0. Each begins with its own cluster. Revs
// alone do not tell that: one line may have an epoch that the other one has passed over.
func (a Ancestors) CommonPrefix(b Ancestors) int64 {
	for _, one := range a {
		if end := b.EndOf(one.Cluster); end > 0 {
			return min(one.Rev, end)
		}
	}
	return 0
}

// EndOf returns the rev at which a cluster has ended, or 0 if it is no ancestor.
func (a Ancestors) EndOf(cluster string) int64 {
	for _, one := range a {
		if one.Cluster == cluster {
			return one.Rev
		}
	}
	return 0
}

// Has reports whether a cluster is among the ancestors.
func (a Ancestors) Has(cluster string) bool {
	return slices.ContainsFunc(a, func(one Ancestor) bool { return one.Cluster == cluster })
}

// InEpochOf returns the ancestor that had the revs between the multiples of 2^32 around rev. It is the zero value if there
// was none. isKnown is false if the list no longer reaches back so far.
func (a Ancestors) InEpochOf(rev int64) (ancestor Ancestor, isKnown bool) {
	for _, one := range a {
		switch {
		case one.Rev>>epochBits == rev>>epochBits:
			return one, true
		case one.Rev < rev:
			return Ancestor{}, true
		}
	}
	return Ancestor{}, len(a) < maxAncestors
}

// Shares reports whether two clusters have an ancestor in common.
func (a Ancestors) Shares(b Ancestors) bool {
	return slices.ContainsFunc(b, func(one Ancestor) bool { return a.Has(one.Cluster) })
}

// Includes reports whether everything that a cluster had up to rev became data of this one.
func (a Ancestors) Includes(cluster string, rev int64) bool {
	for _, one := range a {
		if one.Cluster == cluster {
			return rev <= one.Rev
		}
	}
	return false
}

// FirstKeptEpoch returns the epoch from which on a cluster has lost nothing, so that its revs are still valid. A recovery that
// may have lost something gives each file a new rev, and nobody else rewrites the file of the level.
func FirstKeptEpoch(tree *store.Snapshot) int64 {
	if rev, _ := tree.Stat(store.LevelPath); rev > 0 {
		return rev / store.JumpSize
	}
	return tree.Rev() / store.JumpSize
}
