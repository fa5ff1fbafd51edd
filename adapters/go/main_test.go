package hawser

import (
	"os"
	"testing"
)

func TestMain(m *testing.M) {
	os.Setenv("HAWSER_SELF_CHECK", "1") // The library aborts if lent memory changes.
	m.Run()
}
