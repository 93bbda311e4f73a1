import { type Random, seededRandom } from '../../../src/support/random.ts';

export const FEATURES = 16;
export const HIDDEN = 64;
export const BATCH = 8;
export const CLASSES_PER_SITE = 4;
/** The inputs are not centered, so a model that loses its normalization statistics is useless. */
const OFFSET = 50;
const NOISE = 0.5;
const TEST_SAMPLES_PER_CLASS = 25;

export interface Sample {
  readonly input: readonly number[];
  readonly label: number;
}

export interface Score {
  readonly accuracy: number;
  /** How well the model tells each site's own classes apart. No other site's data can teach it that. */
  readonly bySite: readonly number[];
}

/** Draws a sample of one of the site's own classes. */
export function drawSample(site: number, random: Random): Sample {
  return sampleOf(CLASSES_PER_SITE * site + random.below(CLASSES_PER_SITE), random);
}

/** Returns as many samples of each class of all sites. */
export function testSamples(sites: number): Sample[] {
  const random = seededRandom('test samples');
  const classes = CLASSES_PER_SITE * sites;
  return Array.from({ length: classes * TEST_SAMPLES_PER_CLASS }, (_, index) => sampleOf(index % classes, random));
}

/** Scores the concatenated logits of the test samples. */
export function scoreOf(labels: ArrayLike<number>, logits: Float32Array): Score {
  const classes = logits.length / labels.length;
  const sites = classes / CLASSES_PER_SITE;
  const bySite = new Array<number>(sites).fill(0);
  let correct = 0;
  for (let index = 0; index < labels.length; index++) {
    const row = logits.subarray(index * classes, (index + 1) * classes);
    const label = labels[index]!;
    const site = Math.floor(label / CLASSES_PER_SITE);
    const own = row.subarray(site * CLASSES_PER_SITE, (site + 1) * CLASSES_PER_SITE);
    if (row.indexOf(Math.max(...row)) === label) correct++;
    if (own.indexOf(Math.max(...own)) === label % CLASSES_PER_SITE) bySite[site]!++;
  }
  return { accuracy: correct / labels.length, bySite: bySite.map((count) => (count * sites) / labels.length) };
}

function sampleOf(label: number, random: Random): Sample {
  // Each class resembles one of every other site, so a site that trains alone makes the model forget the others.
  const [shared, own] = [1 + (label % CLASSES_PER_SITE), 1 + CLASSES_PER_SITE + Math.floor(label / CLASSES_PER_SITE)];
  const centerAt = (feature: number) => hadamard(shared, feature) + 0.5 * hadamard(own, feature);
  return { label, input: Array.from({ length: FEATURES }, (_, at) => OFFSET + centerAt(at) + NOISE * random.normal()) };
}

/** The rows of a Hadamard matrix are orthogonal, and all but the first sum to zero. */
function hadamard(row: number, column: number): number {
  return [...(row & column).toString(2)].reduce((sign, bit) => (bit === '1' ? -sign : sign), 1);
}
