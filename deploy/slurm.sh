#!/bin/sh
# Runs one peer per task. Request as many tasks as the manifest has peers:
#   murmur plan mnist-lenet-300-100 --peers 8 --key swarm.key
#   sbatch --nodes 8 --ntasks-per-node 1 slurm.sh manifest.json results swarm.key
# `results` must be on a shared file system. It receives the event logs, the models and the report, even if the job times
# out or is canceled. Slurm allows 30 s for that (KillWait). For a large swarm or model, request an earlier signal, as in
# `sbatch --signal TERM@300`.
#SBATCH --job-name murmuration
set -eu

export MANIFEST="$1" RESULTS="$2" KEY="${3:-}"
export PORT="${PORT:-4001}"
mkdir -p "$RESULTS"

# Slurm sends SIGTERM to this script too. Keep running, so that the report is built after the peers exit.
trap : TERM

# Each peer reads its shard and the first peer's host from Slurm's environment. Peers on one node use consecutive ports.
srun --kill-on-bad-exit=0 sh -c '
  exec murmur peer --json --run "$MANIFEST" ${KEY:+--key "$KEY"} --models "$RESULTS" --port "$PORT" \
    > "$RESULTS/$SLURM_PROCID.jsonl"
' || echo "a peer ended with status $?" >&2

# Exits with 0 if the swarm reached its target, and with 3 otherwise.
murmur report "$RESULTS"/*.jsonl --run "$MANIFEST" --out "$RESULTS"
