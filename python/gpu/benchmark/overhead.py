"""Measures what the exchange costs a loop.

Only the first of two peers is timed, alone and then in the swarm. Two full peers on one GPU would hide each other's
stalls, so its partner takes one sample per step, at the same pace and in both phases.
"""

import resource
import time
from pathlib import Path
from typing import Any

import gpt
import psutil
import torch
from peers import CASE, SHARD, all_gather, budget_of, report, take_own_cores

import murmuration

MICRO_BATCH = 4
STEPS_ALONE = 16
LEARNING_RATE = 3e-4


def fill_step(loop: gpt.Loop) -> None:
    """Accumulates as many micro-batches as fit into the step of the case."""
    for _ in range(2):
        loop.micro_batches = max(1, round(loop.micro_batches * CASE.step_seconds / loop.time_steps(2)))


def cpu_seconds(process: psutil.Process) -> tuple[float, float]:
    """Returns those of the whole process, and of its main thread."""
    main = next(each for each in process.threads() if each.id == process.pid)
    return sum(process.cpu_times()[:2]), main.user_time + main.system_time


def peak_bytes(process: psutil.Process) -> int:
    status = dict(line.split(":", 1) for line in Path(f"/proc/{process.pid}/status").read_text().splitlines())
    return 1024 * int(status["VmHWM"].split()[0]) if "VmHWM" in status else process.memory_info().rss


def loop_peak_bytes() -> tuple[int, int]:
    """Returns those on the host, and on the device."""
    on_device = torch.cuda.max_memory_allocated() if gpt.DEVICE == "cuda" else 0
    return 1024 * resource.getrusage(resource.RUSAGE_SELF).ru_maxrss, on_device


def main() -> None:
    cores, is_timed = take_own_cores(), SHARD == 0
    model = gpt.GPT(CASE.size)
    loop = gpt.Loop(model, gpt.batches("train", MICRO_BATCH if is_timed else 1, SHARD, 2))
    loop.time_steps(2)
    all_gather("warm")
    if is_timed and gpt.DEVICE == "cuda":
        fill_step(loop)
    # A CPU's step is mostly a pause, which leaves its core to the sidecar as a GPU would.
    pace = 0 if is_timed and gpt.DEVICE == "cuda" else CASE.step_seconds
    all_gather("filled")
    alone = all_gather("alone", loop.time_steps(STEPS_ALONE, pace))[0]
    peaks = loop_peak_bytes()

    began = time.perf_counter()
    options: dict[str, Any] = {"sparsity": 0.5, "bits": 4} if CASE.is_compressed else {}
    swarm = murmuration.join(
        model, loop.optimizer, max_steps=CASE.steps, budget=budget_of(model.size, alone), **options
    )
    join_seconds = time.perf_counter() - began
    sidecar = max(psutil.Process().children(), key=lambda each: each.memory_info().rss)
    cpu_before, seconds, synced = cpu_seconds(sidecar), [], []
    while not swarm.done:
        seconds.append(loop.step(LEARNING_RATE * gpt.schedule(swarm.progress, CASE.steps), pace and alone))
        synced.append(swarm._syncs.streamed_entries)
    cpu, main_cpu = (now - then for now, then in zip(cpu_seconds(sidecar), cpu_before))
    sidecar_bytes = peak_bytes(sidecar)
    loop_bytes, device_bytes = (now - then for now, then in zip(loop_peak_bytes(), peaks))

    began = time.perf_counter()
    summary = swarm.finish()
    finish_seconds = time.perf_counter() - began
    # Compression is in full force only in the last quarter of a run.
    quarter = len(seconds) // 4
    report(
        parameters=model.size,
        cores=cores,
        step_seconds=alone,
        computing=alone * len(seconds) / sum(seconds),
        late_computing=alone * quarter / sum(seconds[-quarter:]),
        pass_steps=len(seconds) * model.size / synced[-1],
        late_pass_steps=quarter * model.size / max(1, synced[-1] - synced[-1 - quarter]),
        sidecar_cores=cpu / sum(seconds),
        main_thread_share=main_cpu / cpu,
        host_bytes=sidecar_bytes + loop_bytes,
        device_bytes=device_bytes,
        join_seconds=join_seconds,
        finish_seconds=finish_seconds,
        seconds=[round(each, 3) for each in seconds],
        **summary,
    )


if __name__ == "__main__":
    main()
