package daemon

import (
	"log/slog"
	"net"
	"time"
)

// notifyVariable is the environment variable with the socket of the service manager, such as systemd.
const notifyVariable = "NOTIFY_SOCKET"

// notifyTimeout limits how long a message to the service manager may take. Otherwise a service manager that reads nothing
// could keep the node from handing over at its end.
const notifyTimeout = time.Second

// A serviceManager has started this process and wants to know its state, as sd_notify(3) describes. The socket is empty if
// there is none.
type serviceManager struct {
	socket string
	log    *slog.Logger
}

func (m serviceManager) looking() {
	m.notify("STATUS=Looking for the cluster. Clients are not served yet.")
}

func (m serviceManager) serving(addr, cluster string) {
	m.notify("READY=1\nSTATUS=Serving clients at " + addr + " as a member of cluster " + cluster + ".")
}

func (m serviceManager) stopping() {
	m.notify("STOPPING=1\nSTATUS=Stopping when the other members have the data.")
}

func (m serviceManager) notify(state string) {
	if m.socket == "" {
		return
	}
	if err := send(m.socket, state); err != nil {
		m.log.Warn("the service manager does not learn the state of this process", "socket", m.socket, "err", err)
	}
}

// send sends a datagram to a Unix socket. An address that begins with @ is an abstract one.
func send(socket, text string) error {
	conn, err := net.Dial("unixgram", socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetWriteDeadline(time.Now().Add(notifyTimeout)); err != nil {
		return err
	}
	_, err = conn.Write([]byte(text))
	return err
}
