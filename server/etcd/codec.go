package etcd

import (
	"iter"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	protobuf "google.golang.org/protobuf/proto"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/memory"
)

// A codec counts the parts of a transaction before it decodes them. An empty part has 2 bytes, and takes over 100 in memory.
type codec struct{ encoding.CodecV2 }

func newCodec() codec { return codec{encoding.GetCodecV2(proto.Name)} }

// maxPooledAnswer is the size of the largest answer whose buffer is reused, as in the pool of gRPC.
const maxPooledAnswer = 2 << 20

// largeBuffers has buffers that exceed a large answer by at most a sixteenth. Without a pool, the garbage collector
// would slow down reads of the largest values.
var largeBuffers = func() mem.BufferPool {
	var sizes []int
	for size := memory.LargeMessage; size < maxPooledAnswer; size += size / 16 {
		sizes = append(sizes, size)
	}
	return mem.NewTieredBufferPool(append(sizes, maxPooledAnswer)...)
}()

// Marshal encodes an answer. A large answer must take about what it has reserved, but above 32 KiB, the smallest buffer
// in the pool of gRPC has 1 MiB.
func (codec) Marshal(answer any) (mem.BufferSlice, error) {
	m := answer.(protobuf.Message)
	size := protobuf.Size(m)
	encoder := protobuf.MarshalOptions{UseCachedSize: true}
	if size > maxPooledAnswer || mem.IsBelowBufferPoolingThreshold(size) {
		data, err := encoder.Marshal(m)
		return mem.BufferSlice{mem.SliceBuffer(data)}, err
	}
	pool := mem.DefaultBufferPool()
	if size > memory.LargeMessage {
		pool = largeBuffers
	}
	buffer := pool.Get(size)
	_, err := encoder.MarshalAppend((*buffer)[:0], m)
	return mem.BufferSlice{mem.NewBuffer(buffer, pool)}, err
}

// Unmarshal decodes a request.
func (c codec) Unmarshal(data mem.BufferSlice, request any) error {
	if _, isTxn := request.(*pb.TxnRequest); !isTxn || data.Len() <= keyspace.MaxOps {
		return c.CodecV2.Unmarshal(data, request)
	}
	whole := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer whole.Free()
	if hasTooManyParts(whole.ReadOnlyData()) {
		return rpctypes.ErrTooManyOps
	}
	return c.CodecV2.Unmarshal(mem.BufferSlice{whole}, request)
}

// hasTooManyParts reports whether an encoded transaction has more compares and operations than checkTxn ever accepts.
func hasTooManyParts(txn []byte) bool {
	const (
		successField, failureField = 2, 3 // of a TxnRequest
		nestedField                = 4    // of a RequestOp
	)
	parts := 0
	for queue := [][]byte{txn}; len(queue) > 0; queue = queue[1:] {
		for list, part := range messagesIn(queue[0]) {
			parts++
			if parts > keyspace.MaxOps {
				return true
			}
			if list != successField && list != failureField {
				continue
			}
			for kind, request := range messagesIn(part) {
				if kind == nestedField {
					queue = append(queue, request)
				}
				if len(queue) > keyspace.MaxOps { // one operation can repeat its field
					return true
				}
			}
		}
	}
	return false
}

// messagesIn yields the fields that have a length. It ends at malformed bytes, which the decoder then reports.
func messagesIn(encoded []byte) iter.Seq2[protowire.Number, []byte] {
	return func(yield func(protowire.Number, []byte) bool) {
		for rest := encoded; ; {
			number, kind, size := protowire.ConsumeField(rest)
			if size < 0 {
				return
			}
			if kind == protowire.BytesType {
				_, _, tagSize := protowire.ConsumeTag(rest)
				message, _ := protowire.ConsumeBytes(rest[tagSize:])
				if !yield(number, message) {
					return
				}
			}
			rest = rest[size:]
		}
	}
}
