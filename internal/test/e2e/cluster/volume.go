package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
)

// SlowVolumeFunction defines the shell function "slowVolume IMAGES SLOW DIR", which mounts an ext4 that writes 2 MB/s at DIR. Its image
// is the file IMAGES/volume, which bindfs shows in SLOW. Unmount DIR first, and then SLOW, which ends bindfs.
const SlowVolumeFunction = `
slowVolume() {
	mkdir -p "$@"
	truncate -s 4G "$1/volume"
	mkfs.ext4 -q -F -N 256 -J size=8 -E lazy_itable_init=0,lazy_journal_init=0,nodiscard "$1/volume"
	bindfs --write-rate=2M "$1" "$2" </dev/null >/dev/null
	mount -o loop "$2/volume" "$3"
}
`

// CheckSlowVolumes returns an error that says what this machine lacks for [SlowVolumeFunction].
func CheckSlowVolumes() error {
	for _, program := range []string{"bindfs", "mkfs.ext4"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("slow volumes need the program %s", program)
		}
	}
	if !HaveHosts() || exec.Command("losetup", "-f").Run() != nil {
		return errors.New("slow volumes need root, and loop devices in a mount namespace")
	}
	fuse, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("slow volumes need FUSE: %w", err)
	}
	return fuse.Close()
}
