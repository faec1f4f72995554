package web

import (
	"net/http"

	"github.com/ha/doozerd/internal/access"
)

// A reader is who looks at a page. The page offers only what the reader may do; the server checks each request anyway.
type reader struct {
	MayWrite bool `json:"mayWrite"` // anything
	SignedIn bool `json:"signedIn"` // it has a session, which it can end

	Who    string   `json:"who,omitempty"`    // absent if it has shown nothing
	IsUser bool     `json:"isUser,omitempty"` // Who is the name of a user
	Rights string   `json:"rights,omitempty"` // in words
	Writes []string `json:"writes,omitempty"` // see access.Rights.WritablePaths
}

func (v *View) readerOf(r *http.Request) reader {
	return v.readerWith(v.rights, v.auth.sessionOf(r).isValid())
}

func (v *View) readerWith(rights *access.Rights, isSignedIn bool) reader {
	own := reader{
		MayWrite: rights.WritesAny(), SignedIn: isSignedIn,
		Who: rights.User(), IsUser: rights.User() != "", Writes: rights.WritablePaths(),
	}
	switch {
	case own.IsUser:
		own.Rights = rights.Describe()
	case rights.Level() <= v.auth.Anonymous():
	case rights.IsAdmin():
		own.Who, own.Rights = access.AdminName, "the administrator's secret"
	default:
		own.Who, own.Rights = "read-only", "the reading secret"
	}
	return own
}
