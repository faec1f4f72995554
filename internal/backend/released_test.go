package backend_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/test/testnode"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/store"
)

const allAbilities = 2*backend.ClusterID - 1

// Other programs give package server a peer.Node and a peer.Desk.
func TestPublicNodeHasEveryAbility(t *testing.T) {
	n, _ := testnode.Start(t, peer.Config{})
	adapted := backend.Of(n, peer.Desk{Node: n})
	assert.T(t, adapted.Has(allAbilities))
	assert.Equal(t, n.Cluster(), adapted.Cluster())
}

type refusingNode struct{ *peer.Node }

var errRefused = errors.New("refused by the wrapper")

func (refusingNode) Propose(context.Context, store.Mutation, func(store.Event, error)) error {
	return errRefused
}

// The wrapper inherits the method Backend, which knows nothing of its Propose.
func TestWrapperOfANodeKeepsItsOwnMethods(t *testing.T) {
	n, _ := testnode.Start(t, peer.Config{})
	assert.Equal(t, errRefused, backend.Of(refusingNode{n}, nil).Propose(t.Context(), store.Mutation{}, nil))
}

type readingNode struct{ store *store.Store }

func (readingNode) ID() string            { return "READER" }
func (n readingNode) Store() *store.Store { return n.store }

func TestSmallestNodeHasNoAbility(t *testing.T) {
	adapted := backend.Of(readingNode{store.New(1)}, nil)
	assert.Equal(t, "READER", adapted.ID())
	for ability := backend.Ability(1); ability < allAbilities; ability *= 2 {
		assert.T(t, !adapted.Has(ability), ability)
	}
	assert.Equal(t, errors.ErrUnsupported, adapted.Transact(t.Context(), nil, nil))
}

type foreignError bool

func (foreignError) Error() string     { return "foreign" }
func (e foreignError) Forbidden() bool { return bool(e) }

func TestErrorsOfOtherProgramsHaveKinds(t *testing.T) {
	assert.T(t, backend.IsForbidden(fmt.Errorf("wrapped: %w", foreignError(true))))
	assert.T(t, !backend.IsForbidden(foreignError(false)))
	assert.T(t, !backend.IsTimeout(foreignError(true)))
}
