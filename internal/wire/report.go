package wire

import "time"

// A JournalReport is what a journal tells the node that it follows, in a request STORED. It is no part of the protocol for other programs.
type JournalReport struct {
	Name    string
	Stored  int64  // everything up to this rev is on the disk; 0 if that is unknown
	Problem string // why the journal can store nothing more, or ""
	Ended   bool   // it was asked to end
	Former  string // the file in which it keeps the data of another cluster that this one has not taken over, or ""

	// Of the journal of a host whose disk counts: see package diskmark.
	Host    string        // address of the node beside the journal, or ""
	Hosts   string        // the list with which that node was started
	Cluster string        // id of the cluster whose data the journal has
	Disk    string        // identity of the disk, or ""
	Took    time.Duration // of the last fsync

	// Advice is for the operator. It is not sent: only the node in the same process gets it.
	Advice string

	// Since is when the oldest segment began, or zero. It is not sent either.
	Since time.Time

	// ReadOnly is set by the server, and is not sent: the journal has no write access, so its disk does not count.
	ReadOnly bool
}

// Request returns the request that makes the report.
func (r *JournalReport) Request() *Request {
	took := r.Took.Microseconds()
	q := &Request{Verb: Request_STORED.Enum(), Value: []byte(r.Name), Rev: &r.Stored, Problem: &r.Problem, Ended: &r.Ended}
	if r.Former != "" {
		q.Former = &r.Former
	}
	if r.Host != "" {
		q.Host, q.Hosts, q.Cluster, q.Took = &r.Host, &r.Hosts, &r.Cluster, &took
	}
	if r.Disk != "" {
		q.Disk = &r.Disk
	}
	return q
}

// ReportOf returns the report that a request makes.
func ReportOf(q *Request) *JournalReport {
	return &JournalReport{
		Name: string(q.GetValue()), Stored: q.GetRev(), Problem: q.GetProblem(), Ended: q.GetEnded(), Former: q.GetFormer(),
		Host: q.GetHost(), Hosts: q.GetHosts(), Cluster: q.GetCluster(), Disk: q.GetDisk(), Took: time.Duration(q.GetTook()) * time.Microsecond,
	}
}
