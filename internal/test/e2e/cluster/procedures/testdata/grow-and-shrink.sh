list='1 2 3 4' start 4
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
