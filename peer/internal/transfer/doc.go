// Package transfer moves data between nodes. A [Source] sends a snapshot, or the changes that a host lacks, and a
// [Fetcher] receives and checks them. Package flow paces the parts.
//
// It sees its node only through [Node] and [Host], and must not change the tree except by Node.Install. Only the loop
// of the node calls it.
package transfer
