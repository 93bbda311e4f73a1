#!/bin/sh
# Runs a command on a Slurm cluster that has this machine as its one node, and ends with the command:
#   one-node-slurm.sh FOLDER COMMAND [ARGUMENT...]
# FOLDER, an empty one, gets what the daemons write. All of it has processes, network and host name of its own: nothing else on
# the machine sees it. Needs root, and Debian's packages slurmctld, slurmd, slurm-client and munge.
set -eu

if [ -z "${SLURM_CONF:-}" ]; then
  SLURM_CONF="$(cd "$1" && pwd)/slurm.conf"
  export SLURM_CONF
  exec unshare --pid --fork --kill-child --mount-proc --net --uts "$0" "$@"
fi

folder=$(dirname "$SLURM_CONF")
shift
hostname localhost
ip link set lo up
# With loopback alone no name is looked up.
ip address add 10.0.0.1/32 dev lo
cat > "$SLURM_CONF" << END
ClusterName=one
SlurmctldHost=localhost
NodeName=localhost CPUs=8
PartitionName=all Nodes=ALL Default=YES
SlurmUser=root
# Usually 30 s, which a busy machine may not keep.
KillWait=300
AuthInfo=socket=$folder/munge.socket
StateSaveLocation=$folder
SlurmdSpoolDir=$folder/spool
SlurmctldPidFile=$folder/slurmctld.pid
SlurmdPidFile=$folder/slurmd.pid
SlurmctldLogFile=$folder/slurmctld.log
SlurmdLogFile=$folder/slurmd.log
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
slurmd
until sinfo --noheader --format %T 2> /dev/null | grep -q idle; do sleep 0.2; done
"$@"
