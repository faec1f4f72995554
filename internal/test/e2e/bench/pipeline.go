package main

import (
	"bufio"
	"fmt"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/raw"
)

// pipelineWindow is how many requests a pipelining client has outstanding at most.
const pipelineWindow = 512

// exchangeAll sends the frames pipelined over one connection. It fails if an answer is an error.
func exchangeAll(addr string, frames [][]byte) error {
	c, err := raw.Dial(addr, e2e.Patience)
	if err != nil {
		return err
	}
	defer c.Close()
	room := make(chan struct{}, pipelineWindow)
	sent := make(chan error, 1)
	go func() {
		w := bufio.NewWriterSize(c, 16<<10)
		for _, f := range frames {
			select {
			case room <- struct{}{}:
			default: // full: the server must receive what is still in the buffer
				if err := w.Flush(); err != nil {
					sent <- err
					return
				}
				room <- struct{}{}
			}
			w.Write(f)
		}
		sent <- w.Flush()
	}()
	for range frames {
		a, err := c.RecvAnswer()
		if err == nil && a.Err != 0 {
			err = fmt.Errorf("answered with an error: %+v", a)
		}
		if err != nil {
			return err
		}
		<-room
	}
	return <-sent
}
