list='1 2 3 4' start 4
eventually prints 'db4.example:8046 +observer' ask 1 status

# An observer stands in for a host that restarts, and no longer.
stop 2
stands_in() { ask 4 nop || ask $observer nop; }
eventually stands_in
start 2
eventually ask 2 nop
eventually ask 2 status

typed add-replace-or-remove-a-host.3 /remove/d
prints 'disk of db4' ask 1 status
typed add-replace-or-remove-a-host.3 /add/d
eventually ask 1 status
fails grep 'disk of db4' said

# The host that is replaced runs, and is the only one that the command knows.
ask 3 member replace db3.example db4.example
stop 3
list='1 2 4'
eventually ask 1 status
