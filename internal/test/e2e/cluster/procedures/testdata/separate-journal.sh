# db3 keeps its journal by doozer journal, and then by doozerd again.
stop 3
on 3 'exec doozer -a db3.example journal /var/lib/doozer/journal' >>db3.log 2>&1 &
journal=$!
edit='s/-journal/-recover/; s/-durable//' start 3
tolerant
kill $journal
stop 3
start 3
