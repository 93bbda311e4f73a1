import { mkdtempDisposable } from 'node:fs/promises';
import { join } from 'node:path';
import { machinesOf } from '../../src/config/simulation.ts';
import { configError } from '../../src/support/errors.ts';
import { interruptedEarly, type ScriptComponents, type ScriptRun } from '../script/script-run.ts';
import { runNameOf } from '../script/script-scenario.ts';
import { socketFolder } from '../script/socket-folder.ts';
import { type ReplayInit, replayRanks } from './replay-ranks.ts';
import { type RanksInit, runRanks, traceFileOf } from './run-ranks.ts';
import { readTrace } from './trace.ts';

/** Trains with `torch.distributed`, and then times that run. See README.md. Throws CONFIG_INVALID or PEER_FAILED. */
export async function simulateRanks(
  components: ScriptComponents,
  init: RanksInit & Omit<ReplayInit, 'name'>,
): Promise<Omit<ScriptRun, 'folder'>> {
  const { peers, strategy, setup, budget } = init;
  if (machinesOf(setup, peers) > peers)
    throw configError('simulation.faults', `${strategy} has only ${peers} ranks`, 'remove the faults of further peers');
  if (budget !== null)
    throw configError('budget', `${strategy} cannot keep a budget`, 'limit the simulated uplink instead');
  await using folder = await mkdtempDisposable(join(socketFolder(), 'murmur-'));
  const copies = await runRanks(components, { ...init, seed: setup.seed }, folder.path).catch((error) =>
    Promise.reject(components.signal.aborted ? interruptedEarly() : error),
  );
  const traces = copies.map(({ index }) => readTrace(traceFileOf(folder.path, index)));
  return { copies, ...(await replayRanks(traces, { ...init, name: runNameOf(init) })) };
}
