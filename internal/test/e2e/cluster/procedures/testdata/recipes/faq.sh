# The answers of faq.md, at the production cluster.
options=-web-edit
production

refused 'There is no /app/limit' why-does-get-of-a-missing-file-exit-.1
doozer put /app/limit 100
both why-does-get-of-a-missing-file-exit-.1
printed '^100$'

fails once how-do-i-notice-that-backups-have-stopped-.1
doozer backup /var/backups/doozer-07
both how-do-i-notice-that-backups-have-stopped-.1
touch -d '3 hours ago' /var/backups/doozer-07
fails once how-do-i-notice-that-backups-have-stopped-.1
head -c -20 /var/backups/doozer-07 >/var/backups/doozer-08
fails once how-do-i-notice-that-backups-have-stopped-.1
doozer backup /var/backups/doozer-07 # the data is the same as before
both how-do-i-notice-that-backups-have-stopped-.1

# The sign-on accepts one cookie.
token=$(doozer grant staff -write /app)
applied
mkdir -p /var/lib/nginx /var/log/nginx
cat >nginx.conf <<END
user root; daemon off; pid $PWD/nginx.pid; events {}
http {
	server { listen 127.0.0.1:4180; if (\$cookie_name != alice) { return 401; } return 204; }
	server {
		listen 127.0.0.1:80;
		$(text how-do-i-put-the-webview-behind-a-sign-on-.1 "s/THE-TOKEN/$token/; s,/etc/doozer,$PWD,")
	}
}
END
nginx -c "$PWD/nginx.conf" &
answers() { [ "$(curl -s -o page -w '%{http_code}' "${@:3}" "http://127.0.0.1/doozer/$2")" = "$1" ]; }
eventually answers 401 app
answers 200 app -b name=alice
grep -q staff page
answers 204 _/files/app/limit -b name=alice -X PUT -d 200 -H 'Origin: http://127.0.0.1'
answers 403 _/files/app/limit -b name=alice -X PUT -d 300 -H 'Origin: http://other.example'
answers 403 _/files/other -b name=alice -X PUT -d 1
doozer log -who /app/limit | grep -q staff

# A deleted file passes a guard, but neither a check nor If-Match.
rev=$(doozer put /app/gone 1)
doozer del /app/gone -1
fails doozer txn "check /app/gone $rev" 'put /app/limit 1'
answers 412 _/files/app/gone -b name=alice -X PUT -d 2 -H "If-Match: \"$rev\""
echo 2 | doozer set /app/gone "$rev"

# Each copy has a terminal of its own, and writes into a pipe. The user answers each prompt when it appears.
cat >typist.py <<'END'
import os, pty, sys
pid, terminal = pty.fork()
if pid == 0:
    os.execvp(sys.argv[1], [sys.argv[1], "-m"] + sys.argv[2:])
screen, answers = b"", 0
while b"$6$" not in screen:
    screen += os.read(terminal, 1000)
    if screen.count(b"Password:") > answers:
        answers += 1
        os.write(terminal, b"secret\n")
sys.exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
END
as=(python3 typist.py)
both why-does-a-prompt-fail-under-a-lock-.1 's/$/ | cat/'
