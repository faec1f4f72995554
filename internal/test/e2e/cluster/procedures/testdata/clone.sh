# Staging starts on copies of the volumes, by mistake with the secrets of production. Two hosts of production boot last.
stop 1 2 3
for host in 1 2 3; do cp -a disk$host disk$((host + 3)); done
start 3
list='4 5 6' start 4 5 6
list='4 5 6' tolerant
ask 4 put /config/precious staging
start 1 2
tolerant
[ "$(ask 4 get -latest /config/precious)" = staging ]
eventually prints 'different clusters: .* at db1.example.*; .* at db4.example' doozer -a db1.example,db4.example status
crash 4 5 6
