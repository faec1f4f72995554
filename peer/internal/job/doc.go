// Package job runs work that may block, such as a read of the disk, beside the loop of a node. The loop polls a job,
// and handles the result itself. So the work must not touch the state of the loop.
package job
