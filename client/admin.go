package client

import (
	"context"

	"github.com/ha/doozerd/internal/wire"
)

// Status returns the state of the server and of its cluster as that server sees it, as JSON. The section "Status" of
// doc/reference.md describes the fields.
func (c *Client) Status(ctx context.Context) ([]byte, error) {
	status, _, err := c.Get(ctx, wire.StatusPath, Now)
	return status, err
}

// ReportStored tells the server that everything up to rev is on a disk, in the journal with this name. The server's status says how far
// its journals are behind.
func (c *Client) ReportStored(ctx context.Context, journal string, rev int64) error {
	_, err := c.do(ctx, &wire.Request{Verb: wire.Request_STORED.Enum(), Value: []byte(journal), Rev: &rev})
	return err
}

// ReportJournal is for internal use by doozer's own journals. Other programs should call [Client.ReportStored].
// ReportJournal sends a journal's progress to the server, and reports whether any client is waiting for the disks. With
// await, the server responds as soon as a client is waiting, or after half a minute.
func (c *Client) ReportJournal(ctx context.Context, r *wire.JournalReport, await bool) (wanted bool, err error) {
	q := r.Request()
	if await {
		q.Await = &await
	}
	p, err := c.do(ctx, q)
	return p.GetRev() > 0, err
}

// Sync returns when a majority of the disks of the cluster has everything up to rev. It then survives a power cut of all hosts. The disks
// are those of the hosts with which the cluster was started; each needs a journal. The error is [ErrNotStored] if they take too long,
// and [ErrNewCluster] if the cluster has gone on without waiting for this rev.
func (c *Client) Sync(ctx context.Context, rev int64) error {
	_, err := c.do(ctx, &wire.Request{Verb: wire.Request_SYNC.Enum(), Rev: &rev})
	return err
}

// Escape recovers from the permanent loss of a majority: the server with this id becomes a cluster
// of one, with the data that it has. What the other servers still do is lost, so the operator must
// know that they are gone. The server refuses if it has another id or hears a majority.
func (c *Client) Escape(ctx context.Context, id string) error {
	_, err := c.Set(ctx, wire.EscapePath, Clobber, []byte(id))
	return err
}
