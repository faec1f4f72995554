package render

// spareListings is by how many the cached listings may outnumber the sources. A loop can make up any number of paths.
const spareListings = 1000

// A listingCall is a call of files, dirs or ls.
type listingCall struct{ function, arg string }

// cached returns a function that lists each argument once in a run of the template. Otherwise a call inside a loop over
// the same files would take quadratic time.
func cached[T any](r *Renderer, function string, list func(string) ([]T, error)) func(string) ([]T, error) {
	return func(arg string) ([]T, error) {
		call := listingCall{function, arg}
		if found, ok := r.listings[call]; ok {
			return found.([]T), nil
		}
		if len(r.listings) > len(r.sources)+spareListings {
			clear(r.listings)
		}
		found, err := list(arg)
		r.listings[call] = found // an error ends the run
		return found, err
	}
}
