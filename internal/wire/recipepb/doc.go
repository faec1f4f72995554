// Package recipepb has the messages of etcd's lock and election services. etcd keeps its own in the module of its server,
// on which programs that import our client must not depend. The package has only generated code.
package recipepb
