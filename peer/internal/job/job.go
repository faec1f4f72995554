package job

// A Runner is the loop of a node, as its jobs see it.
type Runner interface {
	// Run does work on another goroutine, or at once in a simulation.
	Run(work func())

	// Wake makes the loop take a turn soon. Any goroutine may call it.
	Wake()
}

// A Job is one piece of work at a time. Only the loop calls its methods.
type Job struct{ done chan func() }

// Start does work on another goroutine. The function that work returns runs in a later call of IsBusy.
func (j *Job) Start(r Runner, work func() (then func())) {
	done := make(chan func(), 1)
	j.done = done
	r.Run(func() {
		done <- work()
		r.Wake()
	})
}

// StartAfter does work when the pending work has ended. The result of the pending work is dropped.
func (j *Job) StartAfter(r Runner, work func()) {
	before := j.done
	j.Start(r, func() func() {
		if before != nil {
			<-before
		}
		work()
		return func() {}
	})
}

// IsBusy reports whether work is under way. If the work has just ended, IsBusy handles its result.
func (j *Job) IsBusy() bool {
	select {
	case then := <-j.done:
		j.done = nil
		then()
	default:
	}
	return j.done != nil
}

// IsPending reports whether work was started whose result has not been handled.
func (j *Job) IsPending() bool { return j.done != nil }

// Abandon drops the result of the pending work.
func (j *Job) Abandon() { j.done = nil }
