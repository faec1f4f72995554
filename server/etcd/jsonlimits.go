package etcd

import (
	"bytes"
	"fmt"
	"io"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"

	"github.com/ha/doozerd/internal/keyspace"
)

// Limits of the memory for decoding a request with JSON. No valid transaction reaches them.
const (
	maxJSONObjects = keyspace.MaxOps + 2*maxNested
	maxJSONDepth   = 4 * keyspace.MaxDepth
	maxJSONError   = 500 // characters; an error quotes the wrong value
)

// maxStreamedJSON limits one request in a stream of watches or renewals, in bytes. These must not wait, so they reserve no
// memory. A watch with two of the longest keys has 11 KiB.
const maxStreamedJSON = 64 << 10

var errStreamedJSON = fmt.Errorf("doozerd: a watch or renewal has more than %d KiB, the limit", maxStreamedJSON>>10)

// A byteCounter fails if a decoder wants more after maxStreamedJSON. The decoder reads ahead only in its last read.
type byteCounter struct {
	body  io.Reader
	bytes int // since the decoder has begun the current request
}

func (c *byteCounter) Read(p []byte) (int, error) {
	if c.bytes == maxStreamedJSON {
		return 0, errStreamedJSON
	}
	n, err := c.body.Read(p[:min(len(p), maxStreamedJSON-c.bytes)])
	c.bytes += n
	return n, err
}

// An objectCounter fails after maxJSONObjects. Keys and values are in base64, so each brace begins an object.
type objectCounter struct {
	body    io.Reader
	objects int
}

func (c *objectCounter) Read(p []byte) (int, error) {
	n, err := c.body.Read(p)
	c.objects += bytes.Count(p[:n], []byte("{"))
	if c.objects > maxJSONObjects {
		return 0, fmt.Errorf("doozerd: the request has more than %d objects, the limit", maxJSONObjects)
	}
	return n, err
}

func (m marshaler) briefDecoder(body io.Reader) runtime.Decoder {
	decoder := m.Marshaler.NewDecoder(body)
	return runtime.DecoderFunc(func(request any) error { return brief(decoder.Decode(request)) })
}

// Unmarshal decodes one request.
func (m marshaler) Unmarshal(text []byte, request any) error {
	return brief(m.Marshaler.Unmarshal(text, request))
}

func brief(err error) error {
	if err == nil || len(err.Error()) <= maxJSONError {
		return err
	}
	return fmt.Errorf("%.*s…", maxJSONError, err.Error())
}
