package etcd

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/ha/doozerd/internal/etcd/etcdfile"
	"github.com/ha/doozerd/store"
)

var (
	errRangeCompare = status.Error(codes.Unimplemented, "doozerd: a comparison applies to one key, not to a range")
	errLongKey      = status.Errorf(codes.InvalidArgument, "doozerd: the key is too long: its file would have a path of more than %d bytes", store.MaxPath)
)

// checkTxn returns an error for a request that no state of the tree makes valid.
func (s *service) checkTxn(r *pb.TxnRequest) error {
	if proto.Size(r) > s.config.maxRequest() {
		return rpctypes.ErrGRPCRequestTooLarge
	}
	c := txnChecker{maxValue: s.config.MaxValue}
	if _, err := c.txn(r); err != nil {
		return err
	}
	return nil
}

// checkPut is checkTxn for a single put. The limits of its key and its value are below that of a request.
func (s *service) checkPut(r *pb.PutRequest) error {
	c := txnChecker{maxValue: s.config.MaxValue}
	return c.put(r)
}

// A txnChecker counts what all operations of a request need together.
type txnChecker struct{ operations, values, maxValue int }

// Writes are the keys that operations may write. No key can be written twice.
type writes struct {
	puts    map[string]bool
	deletes []interval
}

func (w *writes) addPut(key string) error {
	if w.puts[key] || w.deleted(key) {
		return rpctypes.ErrGRPCDuplicateKey
	}
	w.puts[key] = true
	return nil
}

func (w *writes) deleted(key string) bool {
	for _, d := range w.deletes {
		if d.has([]byte(key)) {
			return true
		}
	}
	return false
}

// txn checks r, and returns what it may write.
func (c *txnChecker) txn(r *pb.TxnRequest) (all writes, err error) {
	if max(len(r.Compare), len(r.Success), len(r.Failure)) > maxOperations {
		return all, rpctypes.ErrGRPCTooManyOps
	}
	for _, cmp := range r.Compare {
		switch {
		case len(cmp.Key) == 0:
			return all, rpctypes.ErrGRPCEmptyKey
		case len(cmp.RangeEnd) > 0:
			return all, errRangeCompare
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

func (c *txnChecker) branch(operations []*pb.RequestOp) (writes, error) {
	all := writes{puts: map[string]bool{}}
	var nested []writes
	if c.operations += len(operations); c.operations > maxNested {
		return all, rpctypes.ErrGRPCTooManyOps
	}
	for _, op := range operations {
		switch op := op.Request.(type) {
		case *pb.RequestOp_RequestRange:
			if err := checkRange(op.RequestRange); err != nil {
				return all, err
			}
		case *pb.RequestOp_RequestDeleteRange:
			d := op.RequestDeleteRange
			if len(d.Key) == 0 {
				return all, rpctypes.ErrGRPCEmptyKey
			}
			all.deletes = append(all.deletes, interval{d.Key, d.RangeEnd})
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
			if err := all.addPut(key); err != nil {
				return all, err
			}
		}
	}
	for _, w := range nested {
		all.deletes = append(all.deletes, w.deletes...)
	}
	for _, op := range operations {
		if put := op.GetRequestPut(); put != nil {
			if err := c.put(put); err != nil {
				return all, err
			}
			if err := all.addPut(string(put.Key)); err != nil {
				return all, err
			}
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
	case len(descriptionDir)+len(etcdfile.Name(r.Key))+len(etcdfile.OtherName) > store.MaxPath:
		return errLongKey
	}
	return nil
}
