#!/bin/bash
# Runs as the first process in the virtual machine of tools/rdma_vm, with the host's root directory.
# Creates the RDMA ports and the wire between them, and serves the requests of the host.
#
# The host writes job.sh, which sets the variables ports, token, modules, siw and shares, and
# defines the function enter_environment.
#
# A request is a call of run_command or clean_up that ends with a zero byte, on the control port
# (descriptor 5). After the start and after each request, the guest writes the token to the ports
# for stdout and stderr (6 and 7), so that the host can tell when it has all output. It responds
# "done RESULT" or "broken REASON" on the control port.
set -u
export PATH=/run/rdma_vm/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
exec < /dev/null > /dev/ttyS0 2>&1
shares=()
# shellcheck source=/dev/null
source /run/rdma_vm/job.sh
: "${ports:?}" "${token:?}" "${modules:?}" "${siw?}"
# The driver of the RDMA devices, which tests need to remove and add devices.
HAWSER_RDMA_DRIVER=$([[ -z $siw ]] && echo rxe || echo siw)
export HAWSER_RDMA_DRIVER
# The control group with all processes of a command.
group=/run/rdma_vm/cgroups/command

# Prints the `ip` commands that create the wire: a bridge and a veth pair for each port. rdmaN is
# the end that RDMA uses, and wireN is the end at the bridge.
make_wire() {
  local port
  echo "link add wire type bridge forward_delay 0 mcast_snooping 0"
  echo "link set lo up"
  echo "link set wire mtu 4200 up"
  for ((port = 0; port < ports; port++)); do
    echo "link add rdma$port mtu 4200 address 02:00:00:00:77:0$((port + 1)) type veth" \
         "peer name wire$port mtu 4200"
    echo "link set wire$port master wire up"
  done
}

# make_routes PREFIX BITS [ADDRESS_OPTION]: prints the `ip` commands for addresses and routes. All
# addresses are local, so the kernel would deliver packets between them without using the wire.
# Rules with a higher priority than the local table send these packets to the wire.
make_routes() {
  local port other device address table
  echo "rule flush"
  echo "rule add pref 4 lookup local"
  echo "rule add pref 32766 lookup main"
  for ((port = 0; port < ports; port++)); do
    device=rdma$port address=$1$((port + 1)) table=$((700 + port))
    echo "addr add $address/$2 dev $device noprefixroute ${3:-}"
    echo "route add ${1}0/$2 dev $device src $address table $table"
    echo "rule add pref 1 from $address to $address lookup local"
    echo "rule add pref 2 oif $device lookup $table"
    echo "rule add pref 3 iif lo from $address lookup $table"
    for ((other = 0; other < ports; other++)); do
      [[ $other -eq $port ]] ||
        echo "neigh add $1$((other + 1)) dev $device lladdr 02:00:00:00:77:0$((other + 1))"
    done
  done
}

make_ports() {
  local port
  make_wire | ip -batch - || return
  for ((port = 0; port < ports; port++)); do
    echo 1 > "/proc/sys/net/ipv4/conf/rdma$port/accept_local"
    echo 0 > "/proc/sys/net/ipv6/conf/rdma$port/accept_dad"
    echo "link set rdma$port up"
  done | ip -batch - || return
  make_routes 10.77.0. 24 | ip -4 -batch - || return
  make_routes fd77:: 64 nodad | ip -6 -batch - || return
  for ((port = 0; port < ports; port++)); do
    echo "link add $HAWSER_RDMA_DRIVER$port type $HAWSER_RDMA_DRIVER netdev rdma$port"
  done | rdma -b -
}

# Removes all RDMA devices and all network devices other than lo, with their addresses and routes.
remove_ports() {
  local path
  for path in /sys/class/infiniband/*; do
    [[ ! -e $path ]] || echo "link delete ${path##*/}"
  done | rdma -b - || return
  {
    for path in /sys/class/net/*; do
      [[ $path == */lo ]] || echo "link set ${path##*/} group 1"
    done
    echo "link delete group 1"
  } | ip -batch - || return
  rm -f /run/rdma_wire_*
}

# Kills the processes that a command has left behind, and waits until they have ended.
kill_processes() {
  echo 1 > "$group/cgroup.kill" || return
  until [[ $(< "$group/cgroup.events") == *"populated 0"* ]]; do sleep 0.02; done
}

# Makes the ports, and responds with the uptime.
become_ready() {
  local uptime
  if ! make_ports; then
    echo "broken the RDMA devices could not be set up" >&5
    return
  fi
  read -r uptime _ < /proc/uptime
  printf %s "$token" >&6
  printf %s "$token" >&7
  echo "done $uptime" >&5
}

# Ends all effects of the last command on processes, devices and the network.
clean_up() {
  if kill_processes && remove_ports; then
    become_ready
  else
    echo "broken the processes and devices of the last command could not be removed" >&5
  fi
}

# run_command COMMAND...: runs the command, and responds with its exit code.
run_command() (
  local code
  echo 0 > "$group/cgroup.procs"
  # Uses pipes, so that the command can open /dev/stdout.
  exec 3> >(exec cat >&6) 4> >(exec cat >&7)
  (
    enter_environment || exit 126
    exec "$@"
  ) < /dev/null >&3 2>&4 5>&- 6>&- 7>&-
  code=$?
  sync
  printf %s "$token" >&3
  printf %s "$token" >&4
  echo "done $code" >&5
)

load_modules() {
  mkdir -p /lib/modules
  ln -sfn "$modules" "/lib/modules/$(uname -r)"
  # The order matters when a device is removed: the module that was loaded last is notified first.
  # ib_uverbs waits until all programs have closed the device, of which rdma_cm notifies them.
  if [[ -z $siw ]]; then
    modprobe -a veth bridge ib_uverbs rdma_ucm crc32_generic rdma_rxe
  else
    modprobe -a veth bridge ib_uverbs rdma_ucm libcrc32c && insmod "$siw"
  fi
}

main() {
  local index request
  echo rdma-vm > /proc/sys/kernel/hostname
  load_modules
  ulimit -l unlimited
  exec 5<> "$(echo /dev/vport*p3)" 6> "$(echo /dev/vport*p1)" 7> "$(echo /dev/vport*p2)"
  mkdir "$group"
  for index in "${!shares[@]}"; do
    mkdir -p "${shares[index]}"
    mount -t 9p -o trans=virtio,version=9p2000.L,msize=512000,cache=mmap "share$index" \
      "${shares[index]}" || echo "broken cannot mount ${shares[index]}" >&5
  done
  # make_routes adds the rule for the local table again, with a lower priority.
  ip -4 rule del pref 0
  ip -6 rule del pref 0
  become_ready
  while IFS= read -r -d '' -u 5 request; do eval "$request"; done
}

main
# The host stops the machine when it needs it no longer. Shuts down if that does not happen.
sleep 60
echo o > /proc/sysrq-trigger
sleep 60
