package access

import "github.com/ha/doozerd/internal/ctl"

// SeesReport says what the caller may learn of the report in a session. Who may read the session learns all of it. Who
// may write the reported path may have caused the failure, and learns all but the host. For this, the reporting user must
// be allowed to read the path: otherwise any user could raise an alarm on the pages of another team.
func (r *Rights) SeesReport(s ctl.Session, report ctl.Report) (sees, seesHost bool) {
	isOwn := r.user != nil && s.User == r.user.Name && s.UserID == r.user.ID
	if r.level > None || isOwn {
		return true, true
	}
	root := report.Root()
	if !r.MayWrite(root) {
		return false, false
	}
	if s.User == "" { // it has the administrator's secret
		return true, false
	}
	reporter := r.authority.account(UserPath(s.User))
	return reporter != nil && (reporter.IsAdmin() || reporter.reads.has(root)), false
}
