// Package ctl defines the files in /ctl: their paths, their formats, and which of them clients may write.
//
// It only names, encodes and decodes. It must not read a store or decide when a file changes.
package ctl
