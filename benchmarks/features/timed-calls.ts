import type * as Api from '../../api/index.ts';
import type * as SwarmApi from '../../api/swarm.ts';

/** Prints the seconds that calls of the built TypeScript client take. `calls.py` does the same for other tools. */

const MIN_SECONDS = 1;
const MIN_CALLS = 3;
const PIXELS = 28 * 28;
const TOKENS = 200;
const STEPS = 20;
const built = (name: string) => import(new URL(`../../dist/api/${name}.js`, import.meta.url).href);

async function secondsOf(call: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await call();
  return (performance.now() - startMs) / 1000;
}

async function medianSeconds(call: () => Promise<unknown>): Promise<number> {
  const times: number[] = [];
  for (let total = 0; total < MIN_SECONDS || times.length < MIN_CALLS; total += times.at(-1)!)
    times.push(await secondsOf(call));
  return times.sort((a, b) => a - b)[times.length >> 1]!;
}

async function predict(file: string, ...batches: string[]): Promise<object> {
  const { loadModel }: typeof Api = await built('index');
  const image = () => Float32Array.from({ length: PIXELS }, () => Math.floor(256 * Math.random()));
  const first = [image()];
  const seconds: Record<string, number> = {
    load: await medianSeconds(async () => (await loadModel(file)).predict(first)),
  };
  const model = await loadModel(file);
  for (const batch of batches) {
    const images = Array.from({ length: Number(batch) }, image);
    seconds[batch] = await medianSeconds(() => model.predict(images));
  }
  return seconds;
}

async function generate(file: string): Promise<object> {
  const { loadModel }: typeof Api = await built('index');
  const model = await loadModel(file);
  return { token: (await medianSeconds(() => model.generate('', { length: TOKENS }))) / TOKENS };
}

async function files(millions: string): Promise<object> {
  const { joinSwarm, loadWeights }: typeof SwarmApi = await built('swarm');
  // Like a trained model, the weights have a few zeros.
  const weights = Float32Array.from({ length: 10 ** 6 }, (_, at) => (at % 1000 === 0 ? 0 : Math.random() - 0.5));
  const tensors = Object.fromEntries(Array.from({ length: Number(millions) }, (_, at) => [`w${at}`, weights.slice()]));
  const startMs = performance.now();
  const swarm = await joinSwarm({ tensors, listen: '127.0.0.1:0' });
  const takeSteps = async () => {
    for (let step = 0; step < STEPS; step++) await swarm.step();
  };
  return {
    joinSwarm: (performance.now() - startMs) / 1000,
    step: (await secondsOf(takeSteps)) / STEPS,
    finish: await secondsOf(() => swarm.finish()),
    save: await medianSeconds(() => swarm.save('saved.mur')),
    load: await medianSeconds(() => loadWeights({ tensors }, 'saved.mur')),
  };
}

const [name, first, ...rest] = process.argv.slice(2);
console.log(JSON.stringify(await { predict, generate, files }[name!]!(first!, ...rest)));
