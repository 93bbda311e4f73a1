#!/bin/sh
# Runs a command on a Slurm cluster of three nodes, and ends with the command:
#   slurm-cluster.sh FOLDER COMMAND [ARGUMENT...]
# FOLDER, an empty one, gets what the daemons write. Each node has its own network namespace and host name, and nothing else on
# the machine sees them. Needs root, and Debian's packages slurmctld, slurmd, slurm-client and munge.
set -eu

if [ -z "${SLURM_CONF:-}" ]; then
  SLURM_CONF="$(cd "$1" && pwd)/slurm.conf"
  export SLURM_CONF
  exec unshare --pid --fork --kill-child --mount-proc --net --uts "$0" "$@"
fi

folder=$(dirname "$SLURM_CONF")
shift
hostname login
printf '127.0.0.1 localhost\n10.0.0.10 login\n10.0.0.1 n1\n10.0.0.2 n2\n10.0.0.3 n3\n' > "$folder/hosts"
mount --bind "$folder/hosts" /etc/hosts
mount -t tmpfs none /run
ip link set lo up
ip link add name bridge type bridge
ip address add 10.0.0.10/24 dev bridge
ip link set dev bridge up
for k in 1 2 3; do
  ip netns add n$k
  ip link add name n$k type veth peer name eth0 netns n$k
  ip link set dev n$k master bridge up
  ip -n n$k address add 10.0.0.$k/24 dev eth0
  ip -n n$k link set lo up
  ip -n n$k link set eth0 up
done
cat > "$SLURM_CONF" << END
ClusterName=three
SlurmctldHost=login(10.0.0.10)
NodeName=n[1-3] CPUs=8
PartitionName=all Nodes=ALL Default=YES
SlurmUser=root
# Usually 30 s, which a busy machine may not keep.
KillWait=300
# A requeued job waits until its credentials have expired.
AuthInfo=socket=$folder/munge.socket,cred_expire=10
SchedulerParameters=sched_interval=1,batch_sched_delay=0
StateSaveLocation=$folder
SlurmdSpoolDir=$folder/spool-%n
SlurmctldPidFile=$folder/slurmctld.pid
SlurmdPidFile=$folder/slurmd-%n.pid
SlurmctldLogFile=$folder/slurmctld.log
SlurmdLogFile=$folder/slurmd-%n.log
# More tasks than it has processors.
SlurmdParameters=config_overrides
SelectType=select/cons_tres
# By default, the first job would take all memory, and the others would wait for it.
SelectTypeParameters=CR_Core
# It may have no control groups to give.
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
END
head -c 1024 /dev/urandom > "$folder/munge.key"
chmod 600 "$folder/munge.key"
munged --force --socket "$folder/munge.socket" --key-file "$folder/munge.key" --pid-file "$folder/munged.pid" \
  --log-file "$folder/munged.log" --seed-file "$folder/munged.seed"
slurmctld
for node in n1 n2 n3; do nsenter --net=/run/netns/$node unshare --uts sh -c "hostname $node && slurmd"; done
until [ "$(sinfo --noheader --states idle --format %D 2> /dev/null)" = 3 ]; do sleep 0.2; done
"$@"
