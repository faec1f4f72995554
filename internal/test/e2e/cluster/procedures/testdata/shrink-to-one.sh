for n in 3 2; do
	ask 1 member remove db$n.example
	stop $n
done
ask 1 put /config/alone yes

# The removed hosts return with their old disks, and observe until they are added.
start 2 3
for n in 2 3; do eventually prints "db$n.example:8046 +observer" ask 1 status; done
for n in 2 3; do typed add-replace-or-remove-a-host.3 "/remove/d; s/db4/db$n/"; done
[ "$(ask 3 get -latest /config/alone)" = yes ]
