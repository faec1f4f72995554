// Package access decides who a client is and what it may read and write, for the client protocol, HTTP and clients of
// etcd.
//
// An [Authority] turns what a client shows into a [Caller]. A server keeps the caller, and never its rules: for each
// request and each event it asks for the [Rights] that the caller has now. These follow from the secrets of the node and
// from the files of users and roles in [ctl.AccessDir].
//
// Servers read through [Rights.View] or a [Tree], which have only what the caller may see. They check each write, and
// propose it with [Rights.Context]. That adds the author, and a permit which makes the write fail if the user has lost
// a right by the time it is applied.
//
// The package must not know any protocol, and must not propose anything itself.
package access
