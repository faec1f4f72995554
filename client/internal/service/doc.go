// Package service has no code but a random test of package client. That test uses the public API as a busy service does,
// against real nodes.
package service
