#!/bin/bash
# Starts one site of fsdp.py on a Slurm cluster. Submit it on each cluster, with any number of nodes and the same invitation:
#
#     murmur invite --key swarm.key --relay HOST:4001 --peers 2 > invitation.txt
#     MURMUR_INVITE=invitation.txt sbatch --nodes 2 examples/fsdp.sbatch TEXT
#
# Compute nodes usually accept no connections from outside, which is why the sites meet at a relay.
#SBATCH --job-name=murmuration
#SBATCH --ntasks-per-node=1
#SBATCH --gpus-per-node=4
#SBATCH --cpus-per-task=16
set -eu
export MURMUR_STATE="${MURMUR_STATE:-state}"
leader=$(scontrol show hostnames "$SLURM_JOB_NODELIST" | head -n 1)
# In some versions of Slurm, srun does not inherit the cores per task.
srun --cpus-per-task "$SLURM_CPUS_PER_TASK" torchrun --nnodes "$SLURM_NNODES" --nproc-per-node gpu \
  --rdzv-backend c10d --rdzv-endpoint "$leader:29500" --rdzv-id "$SLURM_JOB_ID" examples/fsdp.py "$@"
