package store

import (
	"fmt"
	"testing"
)

// BenchmarkApply measures a write to a store with a full history, alone and in a run.
func BenchmarkApply(b *testing.B) {
	mutations := make([][]byte, 1024)
	for i := range mutations {
		mutations[i] = Mutation{Op: Set, Path: fmt.Sprint("/service/web/host-", i), Guard: Clobber, Body: make([]byte, 100)}.Append(nil)
	}
	for _, run := range []int{1, 16} {
		b.Run(fmt.Sprint("run of ", run), func(b *testing.B) {
			s := NewLimited(2000, Limits{HistoryBytes: 64 << 20})
			b.ReportAllocs()
			for i := 0; i < b.N; i += run {
				s.ApplyAll(mutations[i%len(mutations):][:run])
			}
		})
	}
}
