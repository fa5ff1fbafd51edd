package hashicorp

// What holds over a link must also hold while NewOver uses the stock transport.

import (
	"testing"
)

func TestServerOfOtherClusterGetsNoRequest(t *testing.T) {
	t.Parallel()
	options := testOptions(t)
	options.Cluster = "other"
	leader, stranger := newOver(t, anyPort, testOptions(t)), newOver(t, anyPort, options)
	respondAs(t, stranger, "node2")
	for kind, request := range kindsOfRequests {
		if request(target{leader, "node2", stranger.LocalAddr()}) == nil {
			t.Errorf("the other cluster has served the %s", kind)
		}
	}
}
