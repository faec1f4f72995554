package wire

import (
	"fmt"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
	"google.golang.org/protobuf/proto"
)

func heartbeatFrame() *PeerFrame {
	return &PeerFrame{Cluster: "cluster", From: "a", To: "b", LevelFrom: 9, Messages: []*PeerMessage{
		{Kind: PeerMessage_STATUS, Applied: 1 << 40, Sent: 2, Echo: 3, Held: 4, RoundTrip: 5},
	}}
}

// A PeerDecoder returns the same as DecodePeerFrame, whatever it has decoded before.
func FuzzPeerDecoder(f *testing.F) {
	usual, _ := proto.Marshal(heartbeatFrame())
	for _, change := range []func(*PeerFrame){
		func(*PeerFrame) {},
		func(p *PeerFrame) { p.From, p.LevelFrom, p.Messages[0] = "c", 0, &PeerMessage{} },
		func(p *PeerFrame) { p.To = "" },
		func(p *PeerFrame) { p.To = strings.Repeat("b", MaxPeerID+1) },
		func(p *PeerFrame) { p.Others = []string{"c"} },
		func(p *PeerFrame) { p.Messages[0].Answer = true },
		func(p *PeerFrame) { p.Messages = append(p.Messages, p.Messages[0]) },
		func(p *PeerFrame) { p.Notes = []*PeerNote{{}} },
	} {
		frame := heartbeatFrame()
		change(frame)
		payload, _ := proto.Marshal(frame)
		f.Add(payload)
	}
	for n := range usual {
		f.Add(usual[:n])
	}
	f.Add([]byte(strings.Replace(string(usual), "cluster", "clu\xffter", 1)))
	f.Fuzz(func(t *testing.T, payload []byte) {
		var d PeerDecoder
		for _, body := range [][]byte{sealed(usual), sealed(payload), payload, sealedAs(PeerVersion+1, payload), sealed(usual)} {
			want, wantErr := DecodePeerFrame(body)
			got, err := d.Decode(body)
			assert.Equal(t, fmt.Sprint(wantErr), fmt.Sprint(err))
			assert.T(t, proto.Equal(want, got), want, got)
		}
	})
}
