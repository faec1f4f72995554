// Package bootstrap founds a cluster: processes that know nothing but a list of their addresses agree on its
// first voters.
//
// They decide by a Paxos instance of their own, the [Assembly]. Two rules keep them from founding a second
// cluster beside one that has data. A majority of the list must take part. And an address that does not answer
// counts as a member that has the data, until the patience of the configuration is over.
//
// The package reads no clock, starts no goroutine and opens no connection. Its caller tells it the time and what
// has arrived, and sends what it returns.
package bootstrap
