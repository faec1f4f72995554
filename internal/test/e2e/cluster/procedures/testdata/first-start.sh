# Two new hosts each list only the other.
serve 4 'doozerd -a db5.example -tlscert cert.pem -tlskey key.pem -tlsca ca.pem'
serve 5 'doozerd -a db4.example -tlscert cert.pem -tlskey key.pem -tlsca ca.pem'
eventually prints "give all hosts the same list, with each one's own address" ask 4 status
crash 4 5
