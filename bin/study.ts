/** What the commands that make many runs have in common. */
import { Interrupted } from '../runner/compare/tasks.ts';
import { ownPeerCommand } from '../runner/local/supervised-peer.ts';
import { systemClock } from '../src/system/system-clock.ts';
import type { ScenarioComponents } from '../trainer/run/run-scenario.ts';
import { exitStatus } from './exit-status.ts';
import { printNotice } from './output.ts';
import { stopOnSignalsOrParentExit } from './stop-on-signals.ts';

/** Makes runs of the built-in trainer until they end or a signal interrupts them. Returns the exit status. */
export async function runStudy(
  json: boolean | undefined,
  study: (components: ScenarioComponents) => Promise<number>,
): Promise<number> {
  using stop = stopOnSignalsOrParentExit();
  const progress = json ? process.stderr : process.stdout;
  const components = { clock: systemClock, peerCommand: ownPeerCommand(), progress, interrupt: stop.signal };
  return await study(components).catch((error) =>
    error instanceof Interrupted ? reportInterruption() : Promise.reject(error),
  );
}

/** Returns the exit status. */
export function reportInterruption(): number {
  printNotice('interrupted; run the same command again to resume');
  return exitStatus.failed;
}
