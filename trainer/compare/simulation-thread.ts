/** A thread that makes the simulated runs of a comparison, one after another. */
import { BroadcastChannel, parentPort } from 'node:worker_threads';
import { ownPeerCommand } from '../../runner/local/supervised-peer.ts';
import { saveCodeCache } from '../../src/system/code-cache.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { serve } from '../../src/system/thread-calls.ts';
import { TrainerThreadPool } from '../simulator/thread-pool.ts';
import { type Cell, type MeasuredRun, measuredRun } from './measured-run.ts';

export interface SimulationJob extends Cell {
  readonly processors: number;
  /** The name of a channel on which any message interrupts the run. A call would wait for the run to end. */
  readonly channel: string;
}

const threads = new TrainerThreadPool({ includesOwnThread: true });

serve(parentPort!, {
  simulate: async ({ processors, channel, ...cell }: SimulationJob): Promise<MeasuredRun | null> => {
    const interrupt = new AbortController();
    const interrupts = new BroadcastChannel(channel);
    interrupts.onmessage = () => interrupt.abort();
    threads.processors = processors;
    const components = { clock: systemClock, peerCommand: ownPeerCommand(), interrupt: interrupt.signal, threads };
    return measuredRun(components, cell, null).finally(() => interrupts.close());
  },
  saveCodeCache,
});
