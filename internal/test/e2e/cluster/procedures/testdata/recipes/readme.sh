# The examples of the README, the WebView and the data model, at one node.
ln -s "$(dirname "$(command -v doozerd)")" bin
one_serves the-webview.1
eventually curl -fsS 127.0.0.1:8080/readyz

either REV_MISMATCH quick-start.2
has /message 'hello, world'

# Two copies that shared a file would undo each other's commands.
for n in 1 2; do doozer put /message$n 'hello, world'; done
both quick-start.3 's,/message,/message$copy,'
for n in 1 2; do has /message$n 'hello, world'; done

both what-it-is-for.1
[ "$(<db_host)" = db1 ]

# The copy that comes second may find that the first has changed its files.
either 'REV_MISMATCH|has changed' what-it-is-for.2
has /env/DB_HOST db1
has /env/DB_PORT 6432

# Each server has its own address. If two held the same file, it would be missing for a moment after the first has exited.
both what-it-is-for.3 's/0.7:80/0.7:8$copy/'
grep -qx 10.0.0.7:81 out1
grep -qx 10.0.0.7:82 out2
listed=$(once what-it-is-for.3)
[ "$listed" = 10.0.0.7:80 ]

both what-it-is-for.4
printed '^the master is 10.0.0.5$'

both transactions.1
has /app/mode fast
doozer txn 'put /app/release 2' 'put /app/mode slow'
refused REV_MISMATCH transactions.1
has /app/mode slow

# The version of the file is older than the history.
export rev=$(doozer put /app/limit old)
seq -f 'K%g=1' 2500 | doozer import -format dotenv /others
doozer put /app/limit new
both gaps.1
printed '^new$'

program report 'mkdir reporting && echo text'
program upload 'read -r line && echo "$2" >>tokens && rmdir reporting'
both fencing-tokens.1
[ "$(wc -l <tokens)" = 2 ]
sort -c -n -u tokens
crash $server

# The commands of go.md need only the modules that have built the programs.
mkdir module
awk '/^```/ { file = "" } /^\/\/ [a-z_]+\.go$/ { file = "module/" $2 } file { print >file }' "$source/doc/go.md"
printf 'module example\ngo 1.26.0\n' >module/go.mod
umount /var # the caches of Go may be there
as=(env -C module GOWORK=off GOSUMDB=off GOTOOLCHAIN=local "GOPROXY=file://$(go env GOMODCACHE)/cache/download")
either 'changed|existing contents' programs-in-go.1 "s,PATH-OF-THE-SOURCE,$source,"
"${as[@]}" go list -deps . | grep -x github.com/ha/doozerd/client
