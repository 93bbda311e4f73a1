import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll } from 'vitest';
import { BuiltMurmur, type Ended } from './built-murmur.ts';

/** Three peers train a 784-24-10 model on a small digits data set, and reach an easy target in about a second. */
const scenario = `
import { defineScenario, tf } from 'murmuration';

export default defineScenario({
  name: 'small',
  peers: 3,
  model: () =>
    tf.sequential({
      layers: [
        tf.layers.dense({ units: 24, activation: 'relu', inputShape: [784] }),
        tf.layers.dense({ units: 10 }),
      ],
    }),
  data: { kind: 'digits', train: 1500, test: 500 },
  exchange: { strategy: 'partial', density: 0.05 },
  evaluation: { everySamples: 1500, samples: 300 },
  target: { value: 0.6 },
  limits: { samples: 30000, seconds: 90 },
});
`;

/**
 * A temporary folder for one test file. It contains the scenario `small.mjs` and tracks the processes started in it.
 */
export class Workplace {
  folder!: string;
  readonly #started: BuiltMurmur[] = [];

  constructor() {
    beforeAll(async () => {
      this.folder = await mkdtemp(join(tmpdir(), 'murmur-end-to-end-'));
      await this.write('small.mjs', scenario);
    });
    afterEach(async ({ task }) => {
      if (task.result?.state === 'fail') for (const each of this.#started) console.error(each.lastLines());
      for (const each of this.#started.splice(0)) await each.destroy();
    });
    afterAll(() => rm(this.folder, { recursive: true }));
  }

  start(...args: readonly string[]): BuiltMurmur {
    return this.startWith({}, args);
  }

  startWith(env: NodeJS.ProcessEnv, args: readonly string[]): BuiltMurmur {
    const started = new BuiltMurmur(args, this.folder, [], env);
    this.#started.push(started);
    return started;
  }

  /** Runs the command and waits for it to exit. */
  run(...args: readonly string[]): Promise<Ended> {
    return this.start(...args).ended;
  }

  path(name: string): string {
    return join(this.folder, name);
  }

  async write(name: string, content: string | Uint8Array): Promise<string> {
    await writeFile(this.path(name), content);
    return this.path(name);
  }
}
