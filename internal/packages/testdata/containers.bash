# Usage: containers.bash DIR
# Runs the three containers that DIR describes: N.name is the name by which the others reach container N, N.args has
# its arguments, and N.env its variables, each on a line. As in an engine, each has a network and a volume of its own.
. testdata/network.bash

for n in 1 2 3; do echo "10.44.0.$n $(<$n.name)"; done >hosts
for n in 1 2 3; do
	mapfile -t args <$n.args
	mapfile -t variables <$n.env
	network $n 10.44.0.$n
	mkdir -p var$n/lib/doozer
	# A published port has the address of the host, which the container does not know as its own.
	if [ -e published ]; then
		ip -n $n addr flush dev eth0
		network host$n 10.44.0.$n
		ip link set to$n nomaster netns host$n
		ip -n host$n addr add 172.17.0.1/24 dev to$n
		ip -n host$n link set to$n up
		ip -n $n addr add 172.17.0.2/24 dev eth0
		ip -n $n route add default via 172.17.0.1
		ip netns exec host$n sh -ec "echo 1 >/proc/sys/net/ipv4/ip_forward; nft -f -" <<-END
			table ip nat {
				chain in { type nat hook prerouting priority -100; ip daddr 10.44.0.$n tcp dport $(cut -d: -f1 published) dnat to 172.17.0.2:$(cut -d: -f2 published); }
				chain out { type nat hook postrouting priority 100; ip saddr 172.17.0.2 masquerade; }
			}
		END
	fi
	{
		nsenter --net=/run/netns/$n unshare --mount --uts --pid --fork sh -ec \
			"echo container >/proc/sys/kernel/hostname; mount --bind var$n /var; exec \"\$@\"" sh \
			env -i "${variables[@]}" "$(command -v doozerd)" "${args[@]}" && : # set -e must not end this group
		echo "the node ended with exit status $?"
	} 2>&1 | sed -u "s/^/$n: /" &
done

export "${variables[@]}"
for n in 1 2 3; do eventually is_healthy "$(<$n.name)"; done
doozer -a "$(<1.name)" put /written yes
[ "$(doozer -a "$(<3.name)" get /written)" = yes ]
for n in 1 2 3; do eventually grep -q /written var$n/lib/doozer/journal; done
