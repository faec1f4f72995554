package main

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// shift adds an offset to each revision in m, and removes the ids and terms from its headers.
func shift(m proto.Message, offset int64) {
	if h, ok := m.(*pb.ResponseHeader); ok {
		h.ClusterId, h.MemberId, h.RaftTerm = 0, 0, 0
	}
	m.ProtoReflect().Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Message() != nil && f.IsList():
			for i := range v.List().Len() {
				shift(v.List().Get(i).Message().Interface(), offset)
			}
		case f.Message() != nil:
			shift(v.Message().Interface(), offset)
		case strings.HasSuffix(string(f.Name()), "revision") && v.Int() > 0:
			m.ProtoReflect().Set(f, protoreflect.ValueOfInt64(v.Int()+offset))
		}
		return true
	})
}

// normalize removes times from an answer, and what the protocol leaves open.
func normalize(request, answer proto.Message) {
	switch a := answer.(type) {
	case *pb.RangeResponse:
		normalizeRange(request.(*pb.RangeRequest), a)
	case *pb.TxnResponse:
		normalizeTxn(request.(*pb.TxnRequest), a)
	case *pb.LeaseTimeToLiveResponse:
		if a.TTL > 0 && a.TTL <= a.GrantedTTL {
			a.TTL = 1
		}
		slices.SortFunc(a.Keys, bytes.Compare)
	case *pb.LeaseKeepAliveResponse:
		a.TTL = min(a.TTL, 1)
	case *pb.LeaseLeasesResponse:
		slices.SortFunc(a.Leases, func(x, y *pb.LeaseStatus) int { return cmp.Compare(x.ID, y.ID) })
	}
}

func normalizeTxn(r *pb.TxnRequest, a *pb.TxnResponse) {
	branch := r.GetFailure()
	if a.Succeeded {
		branch = r.GetSuccess()
	}
	for i := range min(len(branch), len(a.Responses)) {
		if found := a.Responses[i].GetResponseRange(); found != nil {
			normalizeRange(branch[i].GetRequestRange(), found)
		}
		if nested := a.Responses[i].GetResponseTxn(); nested != nil {
			nested.Header = nil // etcd leaves it empty
			normalizeTxn(branch[i].GetRequestTxn(), nested)
		}
	}
}

// normalizeRange orders ties by key, because etcd's sort is not stable. If a limit has cut off some, any of them may be in the answer.
func normalizeRange(r *pb.RangeRequest, a *pb.RangeResponse) {
	if r.GetKeysOnly() {
		for _, kv := range a.Kvs {
			kv.Lease = 0 // etcd 3.7 reads such a range from its index, which has no leases
		}
	}
	if r.GetSortTarget() == pb.RangeRequest_KEY {
		return
	}
	for rest := a.Kvs; len(rest) > 0; {
		by, ties := sortField(r, rest[0]), 1
		for ties < len(rest) && proto.Equal(by, sortField(r, rest[ties])) {
			ties++
		}
		slices.SortFunc(rest[:ties], func(x, y *mvccpb.KeyValue) int { return bytes.Compare(x.Key, y.Key) })
		if a.More && ties == len(rest) {
			for i := range rest {
				rest[i] = by
			}
		}
		rest = rest[ties:]
	}
}

// sortField returns only the field of kv by which r sorts.
func sortField(r *pb.RangeRequest, kv *mvccpb.KeyValue) *mvccpb.KeyValue {
	switch r.SortTarget {
	case pb.RangeRequest_VERSION:
		return &mvccpb.KeyValue{Version: kv.Version}
	case pb.RangeRequest_CREATE:
		return &mvccpb.KeyValue{CreateRevision: kv.CreateRevision}
	case pb.RangeRequest_MOD:
		return &mvccpb.KeyValue{ModRevision: kv.ModRevision}
	}
	return &mvccpb.KeyValue{Value: kv.Value}
}

// normalizeEvents removes previous values that are compacted: a server may or may not have them.
func normalizeEvents(events []*mvccpb.Event, compacted int64) {
	for _, e := range events {
		if e.Kv.GetModRevision() <= compacted {
			e.PrevKv = nil
		}
	}
}
