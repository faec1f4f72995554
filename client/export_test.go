package client

import "time"

// SetClock replaces the clock by which the client judges its sessions.
func (c *Client) SetClock(now func() time.Duration) { c.now = now }

// ServerAddr returns the address of the current connection.
func (c *Client) ServerAddr() string { return c.current.Load().endpoint.addr }
