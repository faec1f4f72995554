package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

const (
	lineRoundTrip = 50 * time.Millisecond
	lineValue     = 2000                  // bytes in each file
	linePause     = 10 * time.Millisecond // between two writes of the client

	// A host must have joined within lineFloor times the time that the data takes on its line, plus lineStart.
	lineFloor = 1.5
	lineStart = 3 * time.Second
)

// measureLines lets an empty host take the place of a voter, behind a slow line, while a client of another voter writes.
func measureLines(r *report.Run) error {
	if !cluster.HaveHosts() {
		return errors.New("slow lines need network namespaces, which this process cannot make")
	}
	for _, durable := range []bool{false, true} {
		for _, line := range []struct{ megabits, files int }{{10, 10_000}, {100, 50_000}} {
			if err := joinOverLine(r, durable, line.megabits, line.files); err != nil {
				return err
			}
		}
	}
	return nil
}

func joinOverLine(r *report.Run, durable bool, megabits, files int) error {
	c, err := cluster.StartForEtcdClients(r.Bins, cluster.Options{Hosts: 3, Flags: noWeb, Lines: true}, durable)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.FillWith(context.Background(), "/many", files, make([]byte, lineValue)); err != nil {
		return err
	}
	if _, err := c.Sh(`kill -9 $(pid 3); ended 3; rm -f "$dir"/journal.3*`); err != nil {
		return err
	}
	line := c.SetLine(3, float64(megabits)*1e6, lineRoundTrip)
	l, err := cluster.BeginLoad(dialPaced, 1, c.Addr(1))
	if err != nil {
		return err
	}
	began := time.Now()
	_, err = c.Sh(cluster.EtcdFunctions + "launchDoozerd 3; serving 3; logs 3 'this node is a voter now'")
	received, acks, ended := line.Received(), l.End(), time.Now()
	if err != nil {
		return fmt.Errorf("%w\n%s", err, c.Logs())
	}
	voter, err := loggedAt(c, 3, "this node is a voter now")
	if err != nil {
		return err
	}
	gap, last := time.Duration(0), began
	for _, a := range append(acks, cluster.Ack{At: ended}) {
		gap, last = max(gap, a.At.Sub(last)), a.At
	}
	data := float64(files * lineValue)
	ideal := 8 * data / 1e6 / float64(megabits)
	what := fmt.Sprintf("time until an empty host votes, %.0f MB, %d Mbit/s, %v, %s", data/1e6, megabits, lineRoundTrip,
		map[bool]string{false: "no journals", true: "durable"}[durable])
	detail := fmt.Sprintf(" (data ÷ rate is %.0f s; it received %.2f times the data; the longest time without a write was %v)",
		ideal, float64(received)/data, gap.Round(time.Millisecond))
	r.Add(report.AtMost(what, lineFloor*ideal+lineStart.Seconds(), voter.Sub(began).Seconds(), "%.1f s", detail))
	return nil
}

// A pacedClient writes less than a slow line can carry.
type pacedClient struct{ cluster.Client }

func dialPaced(k int, addr string) (cluster.Client, error) {
	client, err := cluster.DialDoozer(k, addr)
	return pacedClient{client}, err
}

func (c pacedClient) Do() error {
	time.Sleep(linePause)
	return c.Client.Do()
}
