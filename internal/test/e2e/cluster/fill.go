package cluster

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/client"
)

// Fill has so many transactions under way at once, each with so many files.
const (
	fillers    = 8
	filledOnce = 250
)

// Fill makes files of 128 bytes in a directory, through host 1.
func (c *Cluster) Fill(ctx context.Context, dir string, files int) error {
	return c.FillWith(ctx, dir, files, make([]byte, 128))
}

// FillWith is Fill for files with a body of at most 4 kB.
func (c *Cluster) FillWith(ctx context.Context, dir string, files int, body []byte) error {
	cl, err := c.Dial(ctx, 1)
	if err != nil {
		return err
	}
	defer cl.Close()
	sets, ctx := errgroup.WithContext(ctx)
	sets.SetLimit(fillers)
	for begin := 0; begin < files; begin += filledOnce {
		sets.Go(func() error {
			txn := cl.Txn()
			for k := begin; k < min(begin+filledOnce, files); k++ {
				txn.Set(fmt.Sprintf("%s/f%d", dir, k+1), client.Clobber, body)
			}
			_, err := txn.Commit(ctx)
			return err
		})
	}
	return sets.Wait()
}
