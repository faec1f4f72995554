# db1 comes back without its list and its journal, while the others do not answer.
stop 1
kill -STOP "${pids[@]}"
serve 1 'doozerd -tlscert cert.pem -tlskey key.pem -tlsca ca.pem'
eventually ask 1 nop
kill -CONT "${pids[@]}"
eventually prints 'a second cluster runs on db1.example' ask 2 status
eventually prints '^doozerd_other_clusters 1' page 2 /metrics
typed split-brain.1 >found
fails grep precious found
stop 1
mv disk1 away
start 1
eventually ask 2 status
