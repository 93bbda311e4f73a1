import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { drawSharedKey, formatSharedKey } from '../protocols/transports/libp2p/shared-key.ts';
import { systemClock } from '../src/system/system-clock.ts';
import { type PythonProcess, startTraining } from '../trainer/compare/external/python.ts';
import { PeerHosts } from '../trainer/compare/peer-hosts.ts';

const SCRIPT = resolve('python/benchmarks/rivals.py');
const PYTHON_PACKAGE = resolve('python/src');
const TIMEOUT_MS = 900_000;

/** A system in one configuration. python/benchmarks/rivals.py interprets the settings. */
export interface Candidate {
  readonly system: 'alone' | 'murmuration' | 'powersgd' | 'hivemind' | 'ddp';
  readonly settings: Readonly<Record<string, string | number>>;
}

export interface Job extends Candidate {
  /** A name on the Hugging Face Hub. */
  readonly model: string;
  readonly peers: number;
  readonly mbits: number;
  /** The batch size of each peer. */
  readonly batch: number;
  readonly steps: number;
  /** If set, the learning rate schedule has this length instead. */
  readonly seconds: number | null;
  /** The core of the first process. */
  readonly core: number;
  readonly seed: number;
}

/** The validation loss of the first process at one moment. */
export interface Score {
  readonly loss: number;
  readonly seconds: number;
  readonly steps: number;
}

/**
 * Trains with one process per network namespace. Throws if a process fails.
 *
 * @param paths the text, and the file for Murmuration's events
 */
export async function rivalRun(job: Job, paths: { readonly data: string; readonly events: string }): Promise<Score[]> {
  const { system, peers, mbits } = job;
  const hosts = system === 'alone' ? null : await PeerHosts.start(peers, { name: `${mbits}mbit`, mbits });
  const places = hosts?.places ?? [null];
  const scratch = await mkdtemp(join(tmpdir(), 'murmur-rivals-'));
  const jobFile = join(scratch, 'job.json');
  const addresses = places.map((place) => place?.address);
  await writeFile(jobFile, JSON.stringify({ ...job, addresses, scratch, data: paths.data }));
  const variables = {
    PYTHONPATH: PYTHON_PACKAGE,
    // The processes are killed, and would leave their temporary files behind.
    TMPDIR: scratch,
    MURMUR_KEY: formatSharedKey(drawSharedKey()),
    MURMUR_EVENTS: paths.events,
    // A namespace cannot reach the Hub. The runs of one machine have downloaded the model.
    ...(hosts && { HF_HUB_OFFLINE: '1' }),
  };
  const processes: PythonProcess[] = [];
  let cancelDeadline = () => {};
  try {
    return await new Promise((resolve, reject) => {
      const fail = (problem: string | null) => reject(new Error(`${system} failed: ${problem}`));
      cancelDeadline = systemClock.after(TIMEOUT_MS, () => fail('it timed out'));
      const onLine = (text: string) => text.startsWith('{"scores"') && resolve(JSON.parse(text).scores);
      for (const [rank, place] of places.entries()) {
        processes.push(startTraining([SCRIPT, jobFile, `${rank}`], place, onLine, variables));
        processes[rank]!.ended.then(fail);
      }
    });
  } finally {
    cancelDeadline();
    for (const each of processes) each.kill();
    await hosts?.close();
    await rm(scratch, { recursive: true, force: true });
  }
}
