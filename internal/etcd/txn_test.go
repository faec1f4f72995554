package etcd

import (
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/ha/doozerd/internal/test/etcdtest"
)

// BenchmarkPut measures a put with the store, and without gRPC and consensus.
func BenchmarkPut(b *testing.B) {
	s := newService(etcdtest.NewNode())
	var puts [64]pb.PutRequest
	for k := range puts {
		puts[k].Key, puts[k].Value = fmt.Append(nil, "/service/web/", k), make([]byte, 128)
	}
	b.ReportAllocs()
	for k := 0; b.Loop(); k++ {
		if _, err := s.Put(b.Context(), &puts[k%len(puts)]); err != nil {
			b.Fatal(err)
		}
	}
}
