package keyspace

import (
	"slices"
	"testing"

	"github.com/bmizerany/assert"
)

func TestDecodeRefusesWhatExceedsTheLimits(t *testing.T) {
	deep, long := Do(), Do(slices.Repeat([]Op{{Kind: Get}}, MaxOps)...)
	for range MaxDepth {
		deep = Do(Op{Kind: Nested, Txn: deep})
	}
	for _, txn := range []*Txn{deep, long, Do(Op{Kind: Compact}), Do(Op{Kind: Advance})} {
		_, err := DecodeTxn(txn.Append(nil))
		_, errNested := DecodeTxn(Do(Op{Kind: Nested, Txn: txn}).Append(nil))
		assert.Equal(t, []error{nil, ErrMalformed}, []error{err, errNested})
	}
}

func TestLeaseFile(t *testing.T) {
	l := Lease{ID: -2, TTL: 600, Left: 7, Addr: "a\nuser root"}
	got, ok := ParseLease(LeasePath(l.ID), l.Op(Grant).Value)
	l.Addr = "a user root"
	assert.Equal(t, []any{l, true}, []any{got, ok})
	_, ok = ParseLease(LeaseDir+"FFFFFFFFFFFFFFFE", nil)
	assert.T(t, !ok, "a lease has one name")
}

func FuzzDecodeTxn(f *testing.F) {
	f.Add((&Txn{If: []Compare{HasRev("/f", 3)}, Else: []Op{{Kind: Nested, Txn: Do(Op{Kind: Put, Value: []byte("v"), KeepLease: true})}}}).Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if txn, err := DecodeTxn(b); err == nil {
			again, err := DecodeTxn(txn.Append(nil))
			assert.Equal(t, []any{txn, nil}, []any{again, err})
		}
	})
}
