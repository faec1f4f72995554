package etcd

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/store"
)

var (
	errBadCompare = status.Error(codes.InvalidArgument, "doozerd: a comparison has an unknown target or result")
	errLongKey    = status.Errorf(codes.InvalidArgument, "doozerd: the key is too long: its file would have a path of more than %d bytes", store.MaxPath)
)

// checkTxn returns an error for a request that no state of the tree makes valid.
func (s *service) checkTxn(r *pb.TxnRequest) error {
	if proto.Size(r) > s.config.maxRequest() {
		return rpctypes.ErrGRPCRequestTooLarge
	}
	c := txnChecker{maxValue: s.config.maxValues()}
	if _, err := c.txn(r); err != nil {
		return err
	}
	if c.hasDuplicate { // etcd reports any other error first
		return rpctypes.ErrGRPCDuplicateKey
	}
	return nil
}

// checkPut is checkTxn for a single put.
func (s *service) checkPut(r *pb.PutRequest) error {
	if len(r.Key)+len(r.Value) > s.config.maxRequest() {
		return rpctypes.ErrGRPCRequestTooLarge
	}
	c := txnChecker{maxValue: s.config.maxValues()}
	return c.put(r)
}

// A txnChecker counts what all operations of a request need together.
type txnChecker struct {
	operations, compares, rangeCompares, depth, values, maxValue int

	hasDuplicate bool
}

// Writes are the keys that operations may write. No key can be written twice.
type writes struct {
	puts    map[string]bool
	deletes []keyspace.Range
}

func (c *txnChecker) addPut(w *writes, key string) {
	c.hasDuplicate = c.hasDuplicate || w.puts[key] || w.deleted(key)
	w.puts[key] = true
}

func (w *writes) deleted(key string) bool {
	for _, d := range w.deletes {
		if d.Has([]byte(key)) {
			return true
		}
	}
	return false
}

// txn checks r, and returns what it may write.
func (c *txnChecker) txn(r *pb.TxnRequest) (all writes, err error) {
	c.depth++
	defer func() { c.depth-- }()
	if max(len(r.Compare), len(r.Success), len(r.Failure)) > maxOperations || c.depth > keyspace.MaxDepth {
		return all, rpctypes.ErrGRPCTooManyOps
	}
	for _, compare := range r.Compare {
		if err := c.compare(compare); err != nil {
			return all, err
		}
	}
	then, err := c.branch(r.Success)
	if err != nil {
		return all, err
	}
	other, err := c.branch(r.Failure)
	if err != nil {
		return all, err
	}
	for key := range other.puts { // only one branch happens, so both may write a key
		then.puts[key] = true
	}
	then.deletes = append(then.deletes, other.deletes...)
	return then, nil
}

func (c *txnChecker) compare(r *pb.Compare) error {
	if c.compares++; len(r.RangeEnd) > 0 {
		c.rangeCompares++ // each member reads the whole range while it applies nothing else
	}
	_, hasTarget := pb.Compare_CompareTarget_name[int32(r.Target)]
	_, hasResult := pb.Compare_CompareResult_name[int32(r.Result)]
	switch {
	case len(r.Key) == 0:
		return rpctypes.ErrGRPCEmptyKey
	case !hasTarget || !hasResult:
		return errBadCompare
	case c.rangeCompares > maxOperations || c.compares > keyspace.MaxOps-maxNested:
		return rpctypes.ErrGRPCTooManyOps
	}
	return nil
}

func (c *txnChecker) branch(operations []*pb.RequestOp) (writes, error) {
	all := writes{puts: map[string]bool{}}
	var nested []writes
	if c.operations += len(operations); c.operations > maxNested {
		return all, rpctypes.ErrGRPCTooManyOps
	}
	for _, op := range operations {
		switch op := op.Request.(type) {
		case nil:
			return all, rpctypes.ErrGRPCKeyNotFound // as etcd answers
		case *pb.RequestOp_RequestPut:
			if err := c.put(op.RequestPut); err != nil {
				return all, err
			}
		case *pb.RequestOp_RequestRange:
			if err := checkRange(op.RequestRange); err != nil {
				return all, err
			}
		case *pb.RequestOp_RequestDeleteRange:
			d := op.RequestDeleteRange
			if len(d.Key) == 0 {
				return all, rpctypes.ErrGRPCEmptyKey
			}
			all.deletes = append(all.deletes, rangeOf(d))
		case *pb.RequestOp_RequestTxn:
			w, err := c.txn(op.RequestTxn)
			if err != nil {
				return all, err
			}
			nested = append(nested, w)
		}
	}
	for _, w := range nested {
		for key := range w.puts {
			c.addPut(&all, key)
		}
		all.deletes = append(all.deletes, w.deletes...)
	}
	for _, op := range operations {
		if put := op.GetRequestPut(); put != nil {
			c.addPut(&all, string(put.Key))
		}
	}
	return all, nil
}

func (c *txnChecker) put(r *pb.PutRequest) error {
	c.values += len(r.Value)
	switch {
	case len(r.Key) == 0:
		return rpctypes.ErrGRPCEmptyKey
	case r.IgnoreValue && len(r.Value) > 0:
		return rpctypes.ErrGRPCValueProvided
	case r.IgnoreLease && r.Lease != 0:
		return rpctypes.ErrGRPCLeaseProvided
	case c.values > c.maxValue:
		return rpctypes.ErrGRPCRequestTooLarge
	}
	if _, ok := etcdfile.Path(r.Key); !ok {
		return errLongKey
	}
	return nil
}
