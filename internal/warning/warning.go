// Package warning names the kinds of the warnings in a node's status.
//
// A kind is the label of the metric doozerd_warning, by which operators route and silence alerts. So the set is small,
// and a name never changes. reference.md lists each kind.
package warning

// These kinds raise the alert DoozerdWarning.
const (
	Volume     = "volume"      // the journal lacks room
	Journal    = "journal"     // a file beside the journal is lost
	OpenWrites = "open_writes" // clients write without the administrator's secret
	OpenReads  = "open_reads"  // clients read without a secret
	Secrets    = "secrets"     // any other doubt about the secrets
	TLS        = "tls"         // TLS or the certificates of clients are optional
	Clock      = "clock"       // a member's clock differs
	Address    = "address"     // the host has lost the node's address
	Overload   = "overload"    // the node lacks CPU time or bandwidth
	Memory     = "memory"      // the data outgrows an observer
	Stranger   = "stranger"    // a removed host, or a host of another cluster, contacts this cluster
)

// These kinds have alerts of their own, or may be deliberate.
const (
	Certificate = "certificate"
	Quota       = "quota"
	JournalLag  = "journal_lag"
	Voters      = "voters" // their number is a bad choice
)

// A Warning is a sentence for the operator, with its kind.
type Warning struct{ Kind, Text string }

// Texts returns the sentences of warnings.
func Texts(warnings []Warning) (texts []string) {
	for _, w := range warnings {
		texts = append(texts, w.Text)
	}
	return texts
}
