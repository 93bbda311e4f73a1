import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { delimiter, join, resolve } from 'node:path';
import { statsOf } from '../../runner/local/file-stamps.ts';
import { machineShares } from '../../runner/local/machine-shares.ts';
import { exitText } from '../../runner/results/summary/summary-lines.ts';
import { configError, peerFailed } from '../../src/support/errors.ts';
import { rejectOnAbort } from '../../src/support/linked-abort.ts';
import { printable } from '../../src/support/printable.ts';
import { STRATEGY_VARIABLE } from '../process/simulator-proxy.ts';
import { type Copy, startCopy } from '../script/copy.ts';
import { copyVariables } from '../script/copy-environments.ts';
import type { ScriptComponents } from '../script/script-run.ts';
import type { ScriptScenario } from '../script/script-scenario.ts';
import { DISTRIBUTED, isStrategyFile } from '../script/strategies.ts';

/** Python runs a module with this name before any script. The second half runs the one that it hides, if there is one. */
const SITECUSTOMIZE = `import importlib.util, os, sys
sys.path.remove(os.path.dirname(__file__))
try:
    import murmuration._distributed.startup
except ImportError:
    os.write(2, f"ImportError: Murmuration is not installed for {sys.executable}; install its Python package\\n".encode())
    os._exit(1)
hidden = importlib.machinery.PathFinder.find_spec("sitecustomize")
if hidden is not None:
    hidden.loader.exec_module(importlib.util.module_from_spec(hidden))
`;

export interface RanksInit extends ScriptScenario {
  readonly outputFileOf: (index: number) => string;
}

export function traceFileOf(folder: string, rank: number): string {
  return join(folder, `${rank}.jsonl`);
}

/**
 * Runs all ranks side by side until they exit. Each leaves its trace in `folder`. Throws CONFIG_INVALID, PEER_FAILED, or
 * the reason of an interrupt.
 */
export async function runRanks(components: ScriptComponents, init: RanksInit, folder: string): Promise<Copy[]> {
  const { command, peers, strategy, outputFileOf } = init;
  if (isStrategyFile(strategy) && !existsSync(strategy))
    throw configError('strategy', `there is no file ${strategy}`, 'check its path');
  await writeFile(join(folder, 'sitecustomize.py'), SITECUSTOMIZE);
  const shareOf = machineShares(peers, process.env, { gpuParts: components.gpuParts });
  const copies: Copy[] = [];
  try {
    for (let index = 0; index < peers; index++) {
      const env = { ...shareOf(index), ...copyVariables(init, index), ...rankVariables(init, index, folder) };
      copies.push(await startCopy({ ...components, index, command, env, outputFile: outputFileOf(index) }));
    }
    using watchdog = watchTraces(init, folder);
    const ended = Promise.all(copies.map((copy) => requireSuccess(copy, strategy, folder)));
    await Promise.race([ended, watchdog.hung, rejectOnAbort(components.signal)]);
    return copies;
  } finally {
    for (const copy of copies) copy.signal('SIGKILL');
    await Promise.all(copies.map(({ exited }) => exited));
  }
}

function rankVariables({ strategy, parameters, peers }: RanksInit, rank: number, folder: string): NodeJS.ProcessEnv {
  const common = {
    MURMUR_TRACES: folder,
    [STRATEGY_VARIABLE]: isStrategyFile(strategy) ? resolve(strategy) : strategy,
  };
  if (strategy !== DISTRIBUTED) return { ...common, MURMUR_PARAMETERS: JSON.stringify(parameters) };
  // Each rank is alone on its simulated machine. Nothing listens on the master's port.
  return {
    ...common,
    RANK: String(rank),
    WORLD_SIZE: String(peers),
    LOCAL_RANK: '0',
    LOCAL_WORLD_SIZE: '1',
    MASTER_ADDR: '127.0.0.1',
    MASTER_PORT: '29500',
    PYTHONPATH: [folder, process.env['PYTHONPATH'] || []].flat().join(delimiter),
  };
}

async function requireSuccess({ index, exited, outputFile }: Copy, strategy: string, folder: string): Promise<void> {
  const exit = await exited;
  if (exit.code !== 0) {
    // PyTorch puts the rank before each line of a traceback, whose last one names the error.
    const lines = (await readFile(outputFile, 'utf8')).replaceAll(/^(\[rank\d+\]: )+/gm, '').split('\n');
    const error = lines.findLast((line) => /^[\w.]*(Error|Exception)\b/.test(line));
    const problem = error === undefined ? exitText(exit) : `${exitText(exit)}: ${printable(error)}`;
    throw peerFailed(`[${index}]`, problem, `see ${outputFile}`);
  }
  if (existsSync(traceFileOf(folder, index))) return;
  const call = strategy === DISTRIBUTED ? 'torch.distributed.init_process_group' : 'murmuration.join';
  throw configError(
    'command',
    `copy ${index} exited without calling ${call}`,
    `${strategy} needs a PyTorch script that does`,
  );
}

/** `hung` rejects if no rank has reported anything for the scenario's timeout. */
function watchTraces({ peers, simulation }: RanksInit, folder: string): Disposable & { hung: Promise<never> } {
  const { timeoutSeconds } = simulation;
  const { promise: hung, reject } = Promise.withResolvers<never>();
  const startMs = Date.now();
  const changedAtMs = (_: unknown, rank: number) => statsOf(traceFileOf(folder, rank))?.mtimeMs ?? startMs;
  const timer = setInterval(() => {
    if (Date.now() - Math.max(...Array.from({ length: peers }, changedAtMs)) < 1000 * timeoutSeconds) return;
    const problem = `has not taken a step or exited after ${timeoutSeconds} s of real time`;
    const hint = 'check that all ranks call the same operations, or raise --timeout (simulation.timeoutSeconds)';
    reject(peerFailed('[0]', problem, hint));
  }, 1000);
  return { hung, [Symbol.dispose]: () => clearInterval(timer) };
}
