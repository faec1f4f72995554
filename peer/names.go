package peer

import (
	"github.com/ha/doozerd/peer/bootstrap"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/core"
	"github.com/ha/doozerd/peer/internal/quota"
	"github.com/ha/doozerd/peer/membership"
)

// Types of the packages below, under the names that programs have used since they were part of this package.
type (
	Assemble       = codec.Assemble
	AssembleKind   = codec.AssembleKind
	Assembly       = bootstrap.Assembly
	AssemblyConfig = bootstrap.AssemblyConfig
	Encoder        = codec.Encoder
	Fetch          = codec.Fetch
	File           = codec.File
	Founding       = codec.Founding
	Journal        = codec.Journal // describes the data of a [Recovery]
	Link           = codec.Link
	MemberStatus   = membership.MemberStatus
	Note           = codec.Note
	NoteKind       = codec.NoteKind
	Outcome        = bootstrap.Outcome
	Part           = codec.Part
	Received       = codec.Received
	Status         = membership.Status
	Voter          = codec.Voter
)

// Constants of those packages.
const (
	AssembleAccept   = codec.AssembleAccept
	AssembleAccepted = codec.AssembleAccepted
	AssembleGreet    = codec.AssembleGreet
	AssembleGreeted  = codec.AssembleGreeted
	AssembleMember   = codec.AssembleMember
	AssemblePrepare  = codec.AssemblePrepare
	AssemblePromise  = codec.AssemblePromise
	Assembling       = codec.Assembling
	DefaultPatience  = bootstrap.DefaultPatience
	FetchPart        = codec.FetchPart
	Forward          = codec.Forward
	MaxAssembly      = codec.MaxAssembly
	MaxForward       = codec.MaxForward
	MaxMembers       = membership.MaxMembers
	MaxPartBytes     = codec.MaxPartBytes
	MaxPartFiles     = codec.MaxPartFiles
	MaxSlots         = membership.MaxSlots
	PartOf           = codec.PartOf
	Report           = codec.Report
	Unfounded        = codec.Unfounded
)

// Errors and functions of those packages.
var (
	ErrAddressee  = codec.ErrAddressee
	ErrAssembly   = bootstrap.ErrAssembly
	ErrCluster    = codec.ErrCluster
	ErrImpossible = codec.ErrImpossible
	ErrSender     = codec.ErrSender
	Decode        = codec.Decode
	NewAssembly   = bootstrap.NewAssembly
	NewEncoder    = codec.NewEncoder
	NewID         = codec.NewID
)

type (
	// A Recovery is the data of a former cluster, read from a journal. A new cluster can go on with it: see [NewRecovery].
	Recovery = core.Recovery

	// A Disk is that of the journal of this host. The journal stores nothing until Release.
	Disk = core.Disk

	// A DiskQuorum is how a member sees the disks of a durable cluster.
	DiskQuorum = core.DiskQuorum

	// A QuorumDisk is a listed disk, or another one that reports.
	QuorumDisk = core.QuorumDisk
)

const (
	// MaxExemptBytes is how much the files of each glob in [Config.QuotaExempt] may take while the quota is exceeded.
	MaxExemptBytes = quota.MaxExemptBytes

	// MaxUncommittedBytes limits the memory of the changes that wait for a disk quorum.
	MaxUncommittedBytes = quota.MaxUncommittedBytes
)
