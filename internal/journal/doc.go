// Package journal defines the format of the files in which doozer keeps the data of a cluster: backups and journals. A
// backup has all files as of one rev. A journal goes on with every change since.
//
// The package reads and writes streams. It opens no connection, starts no goroutine, and does not decide when to write to
// disk. doc/dev/formats.md describes the format for readers in other languages.
package journal
