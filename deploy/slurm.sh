#!/bin/sh
# Runs one peer of a scenario per task. Request as many tasks as the manifest has peers:
#   murmur plan mnist-lenet-300-100 --peers 8
#   sbatch --nodes 8 --ntasks-per-node 1 slurm.sh manifest.json results
# `results` must be on a shared file system, and each job needs its own. It receives the checkpoints, the event logs, the
# models and the report, even if the job times out or is canceled. Slurm allows 30 s for that (KillWait). For a large swarm
# or model, request an earlier signal, as in `sbatch --signal TERM@300`.
# A job that is requeued, or submitted again with the same `results`, continues from the checkpoints on any nodes.
# The job's key is results/swarm.key, unless a third argument or MURMUR_KEY gives another.
# The job chooses its own ports. If a firewall allows only some, set PORT to the first of them.
#SBATCH --job-name murmuration
#SBATCH --requeue
#SBATCH --open-mode append
set -eu

export MANIFEST="$1" RESULTS="$2" KEY="${3:-}"
if [ -e "$RESULTS/0.mur" ] && [ ! -d "$RESULTS/state" ]; then
  echo "$RESULTS has models but no checkpoints; use another folder, and plan with --set start=$RESULTS/0.mur to continue" >&2
  exit 2
fi
mkdir -p "$RESULTS/state"
if [ -z "$KEY${MURMUR_KEY:-}" ]; then
  KEY="$RESULTS/swarm.key"
  murmur key "$KEY" > /dev/null
fi

# Slurm signals this script too. Keep running, so that the report is built after the peers exit.
trap : TERM USR1 USR2

# Each peer reads its shard and the first peer's host from Slurm's environment.
srun --kill-on-bad-exit=0 sh -c '
  exec murmur peer --json --run "$MANIFEST" ${KEY:+--key "$KEY"} ${PORT:+--port "$PORT"} \
    --state "$RESULTS/state/$SLURM_PROCID" --models "$RESULTS" >> "$RESULTS/$SLURM_PROCID.jsonl"
' || echo "a peer ended with status $?; if the job was interrupted, submit it again to continue" >&2

# Exits with 0 if the swarm reached its target, and with 3 otherwise.
murmur report "$RESULTS"/*.jsonl --run "$MANIFEST" --out "$RESULTS"
