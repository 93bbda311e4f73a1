import { once } from 'node:events';
import { Command } from 'commander';
import type { FollowedRun } from '../runner/results/watch/followed-run.ts';
import { printable } from '../src/support/printable.ts';
import { systemClock } from '../src/system/system-clock.ts';
import { MAX_MANIFEST_BYTES } from '../trainer/run/manifest-file.ts';
import { parseWatchPort } from './flags.ts';
import { stopOnSignalsOrParentExit } from './stop-on-signals.ts';

/** Matches `host:port`, which is never the name of a run's folder. */
const ADDRESS = /^(?:\[[\da-f:.%]+\]|[\w.-]+):\d{1,5}$/i;
const DEFAULT_PORT = 6007;

export const watchCommand = new Command('watch')
  .description('show a live dashboard of a run: curves, peers, connections, traffic and update age')
  .argument(
    '[run|address]',
    "a run's folder, the event log of your own training loop, or HOST:PORT of a peer started with --metrics PORT (default: the newest run in runs/)",
  )
  .option('--port <n>', 'local port of the dashboard; 0 picks a free port', parseWatchPort, DEFAULT_PORT)
  .action(async (what: string | undefined, { port }: { port: number }) => {
    using stop = stopOnSignalsOrParentExit();
    await watch(what, port, stop.signal);
    process.exit(0);
  });

async function watch(what: string | undefined, port: number, signal: AbortSignal): Promise<void> {
  // Imported lazily, because the charting library is slow to load.
  const { servePage } = await import('../runner/results/watch/page-server.ts');
  const { followFile, followLaunch, launchAt, newestRun, peerEventStream, runAt, runOfHeader } = await import(
    './workloads/watched-runs.ts'
  );
  const show = async (run: FollowedRun) => {
    const url = await servePage(run, systemClock, port);
    process.stdout.write(`watching ${printable(run.name)} at ${url} (press Ctrl-C to stop)\n`);
    return run;
  };
  if (what !== undefined && ADDRESS.test(what)) {
    let run: FollowedRun | null = null;
    let head = Buffer.alloc(0);
    for await (const chunk of peerEventStream(what, signal)) {
      if (run !== null) {
        run.push(chunk);
        continue;
      }
      head = Buffer.concat([head, chunk]);
      const end = head.indexOf('\n');
      if (end < 0 && head.length <= MAX_MANIFEST_BYTES) continue;
      run = await show(runOfHeader(what, head.subarray(0, end).toString()));
      run.push(head.subarray(end + 1));
    }
    return untilAborted(signal);
  }
  const path = what ?? (await newestRun('runs'));
  const launched = await launchAt(path);
  if (launched !== null) {
    await followLaunch(launched.launch, await show(launched.run), systemClock, signal);
    return untilAborted(signal);
  }
  const { run, file } = await runAt(path);
  await show(run);
  for await (const chunk of followFile(file, systemClock, signal)) run.push(chunk);
}

async function untilAborted(signal: AbortSignal): Promise<void> {
  if (!signal.aborted) await once(signal, 'abort');
}
