package web

import "net/http"

// inSlice lets members and renewals go before a request if the node is overloaded.
func (v *View) inSlice(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/metrics": // an operator needs them most under overload
			next.ServeHTTP(w, r)
		case r.Method != http.MethodGet && r.Method != http.MethodHead:
			// Only the answer waits. With an unread body, the server would not notice that the client has given up a write.
			next.ServeHTTP(w, r)
			_ = v.slices.Wait(r.Context())
		case v.slices.Wait(r.Context()) == nil:
			next.ServeHTTP(w, r)
		default:
			http.Error(w, "the request was cancelled", http.StatusServiceUnavailable)
		}
	}
}
