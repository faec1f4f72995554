# The cluster runs in memory.
crash $list $observer
rm -r disk?
edit=$in_memory start $list
for n in $list; do eventually ask "$n" put /config/precious before; done
start $observer
observing

# The observer is not restarted, because its options stay the same. It takes the slot of the first host that stops.
for n in $list; do
	stop "$n"
	start "$n"
	eventually prints '^ok' page "$n" /readyz
done
tolerant
observing

crash $list $observer
start $list $observer
