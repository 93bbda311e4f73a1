#!/bin/sh
# Runs one copy of your training script per task. Each copy calls `murmuration.join` or `joinSwarm`, and becomes a peer:
#   sbatch --nodes 8 --ntasks-per-node 1 slurm-script.sh results python train.py
# `results` must be on a shared file system, and each job needs its own. It receives the checkpoints, the event logs and the
# report, even if the job times out or is canceled. Slurm allows 30 s for that (KillWait). For a large model, request an
# earlier signal, as in `sbatch --signal TERM@300`. The script saves the final model itself, and finds that folder in RESULTS.
# A job that is requeued, or submitted again with the same `results`, continues from the checkpoints on any nodes.
# For a time to target in the report, set TARGET to a value that the script logs, as in TARGET='accuracy>=0.98'.
#SBATCH --job-name murmuration
#SBATCH --requeue
#SBATCH --open-mode append
set -eu

export RESULTS="$1"
shift
mkdir -p "$RESULTS"
if [ -z "${MURMUR_KEY:-}" ]; then
  [ -e "$RESULTS/swarm.key" ] || murmur key "$RESULTS/swarm.key" > /dev/null
  MURMUR_KEY=$(cat "$RESULTS/swarm.key")
  export MURMUR_KEY
fi

# Slurm signals this script too. Keep running, so that the report is built after the peers exit.
trap : TERM USR1 USR2

# Each peer reads its shard and the first peer's host from Slurm's environment. {run} counts the runs of one script.
status=0
srun --kill-on-bad-exit=0 sh -c '
  export MURMUR_STATE="$RESULTS/state/run-{run}/$SLURM_PROCID" MURMUR_EVENTS="$RESULTS/$SLURM_PROCID.jsonl"
  exec "$@"
' sh "$@" || status=$?

# Exits with the status of a script that has failed, and otherwise with 3 if the swarm missed its target.
report() { murmur report "$RESULTS"/*.jsonl ${TARGET:+--target "$TARGET"} --out "$RESULTS"; }
if [ $status = 0 ]; then report; exit; fi
if [ -e "$RESULTS/0.jsonl" ]; then
  report || true
  echo "the script ended with status $status; submit the job again to continue from its checkpoints" >&2
fi
exit $status
