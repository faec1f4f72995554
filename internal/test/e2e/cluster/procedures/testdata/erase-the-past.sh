doozer put /config/smtp password-by-mistake
doozer put /config/smtp host
doozer log -diff /config | grep -- +password-by-mistake

edit=$with_etcd rolling
as_root() { etcdctl_at 1 "root:$DOOZER_RWSECRET" "$@"; }
put_key() { as_root put -w json "$@" | sed -E 's/.*"revision":([0-9]+).*/\1/'; }
leaked=$(put_key smtp password-by-mistake)
as_root del smtp
prints password-by-mistake as_root get --rev "$leaked" smtp
as_root compact "$(put_key other 1)"
prints compacted as_root get --rev "$leaked" smtp

edit='s/doozerd /doozerd -hist 1 -journal-maxage 5s /'
rolling
doozer put /config/other 1
doozer put /config/other 2
written=$(date '+%F %T')

is_erased() {
	local since
	since=$(ask "$1" status | sed -En 's/^log and undo reach back to (.*) at this server$/\1/p')
	[[ $since > $written ]]
}
for n in $list; do eventually is_erased "$n"; done

edit=
rolling
for n in $list $observer; do
	ask "$n" log -diff /config >"shown$n"
	fails grep password-by-mistake "shown$n"
done
fails grep -rl password-by-mistake disk?
