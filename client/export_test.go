package client

import (
	"time"

	"github.com/ha/doozerd/internal/monitor"
)

// SetClock replaces the clock by which the client judges its sessions.
func (c *Client) SetClock(now func() time.Duration) { c.now = now }

// ServerAddr returns the address of the current connection.
func (c *Client) ServerAddr() string { return c.current.Load().endpoint.addr }

// ForgetDelays makes the client as impatient as one whose handshake was fast.
func (c *Client) ForgetDelays() {
	cn := c.current.Load()
	cn.mu.Lock()
	defer cn.mu.Unlock()
	cn.monitor.Use(new(monitor.Pace), 0)
}

// NextSince returns the since that the next copy of a write would get.
func (c *Client) NextSince() int64 { return c.current.Load().tickets.Since() }
