package hawser

import (
	"fmt"
	"os"
	"sort"
	"strconv"
	"strings"
	"time"
)

// lineEnders are the characters that end an option of hawser_create.
const lineEnders = "\x00\r\n"

// with returns a copy of the options with one more in More. The original map does not change.
func (o Options) with(option, value string) Options {
	more := map[string]string{option: value}
	for name, value := range o.More {
		if strings.TrimSpace(name) != option {
			more[name] = value
		}
	}
	o.More = more
	return o
}

// withDuration rounds away from 0, so that a short duration does not switch its option off and a
// negative one is refused.
func (o Options) withDuration(option string, value, unit time.Duration) Options {
	units := int64(value / unit)
	if rest := value % unit; rest > 0 {
		units++
	} else if rest < 0 {
		units--
	}
	return o.with(option, strconv.FormatInt(units, 10))
}

func (o Options) withIdentities(option string, nodes map[string]uint64) Options {
	var items []string
	for name, node := range nodes {
		items = append(items, fmt.Sprintf("%s:%d", name, node))
	}
	sort.Strings(items)
	return o.with(option, strings.Join(items, ","))
}

// lines returns the options as hawser_create expects them.
func (o *Options) lines(handler Handler) (string, error) {
	lines := []string{
		fmt.Sprintf("node_id=%d", o.NodeID), "cluster_id=" + o.Cluster, "log_records=true"}
	if o.Listen != "" {
		lines = append(lines, "listen_address="+o.Listen)
	} else if _, isSet := o.find("listen_address"); !isSet && o.Dial != nil {
		// A port would bypass the checks that the program applies to its connections.
		lines = append(lines, "listen_address="+NoListener)
	}
	// Without a handler for them, the node starts even if it has no place for snapshots.
	_, hasDirectory := o.find("snapshot_directory")
	if !hasDirectory && (handler.SnapshotEnvelope != nil || canCreateTempFile()) {
		lines = append(lines, "snapshot_directory="+os.TempDir())
	}
	for name, value := range o.More {
		lines = append(lines, name+"="+value)
	}
	for _, line := range lines {
		if strings.ContainsAny(strings.TrimSpace(line), lineEnders) {
			return "", setupErrorf(ErrOptions, "the option %.100q contains a NUL or a line break", line)
		}
	}
	for option, names := range map[string][]string{
		"endpoints":         namesOf(handler.Endpoints),
		"content_endpoints": namesOf(handler.ContentEndpoints),
		"joining_endpoints": o.JoiningEndpoints,
	} {
		list, err := endpointList(names)
		if err != nil {
			return "", err
		}
		lines = append(lines, option+"="+list)
	}
	return strings.Join(lines, "\n"), nil
}

func namesOf(endpoints map[string]func(*Request)) []string {
	var names []string
	for name := range endpoints {
		names = append(names, name)
	}
	sort.Strings(names)
	return names
}

// endpointList returns the names of endpoints as the value of an option.
func endpointList(names []string) (string, error) {
	for _, name := range names {
		if strings.ContainsAny(name, lineEnders+",") {
			return "", setupErrorf(ErrOptions,
				"the endpoint %.100q contains a comma, a NUL or a line break", name)
		}
	}
	// The outer commas keep hawser_create from removing spaces that belong to a name.
	return "," + strings.Join(names, ",") + ",", nil
}

// find returns the value of an option in More. Ignores outer spaces, as hawser_create does.
func (o *Options) find(option string) (value string, isSet bool) {
	for name, value := range o.More {
		if strings.TrimSpace(name) == option {
			return strings.TrimSpace(value), true
		}
	}
	return "", false
}

// canCreateTempFile returns true if the directory for temporary files exists and is writable.
func canCreateTempFile() bool {
	file, err := os.CreateTemp("", "hawser-probe-")
	if err != nil {
		return false
	}
	file.Close()
	_ = os.Remove(file.Name())
	return true
}
