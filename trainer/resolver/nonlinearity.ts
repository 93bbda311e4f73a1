import { type Dataset, readTargets, sampleSize } from '../data/dataset.ts';
import { addScaled, dot } from './float64-vectors.ts';

/** The values of one input or output for all sampled rows. */
type Column = Float64Array;

/** The maximum number of rows used to estimate the nonlinearity. */
const MAX_ROWS = 2000;
/** Limits rows × inputs × (inputs + outputs × iterations), so that the estimate takes about a second at most. */
const MAX_OPERATIONS = 200_000_000;
/** With fewer rows per input, the linear model fits the noise and its residuals say little. */
const MIN_ROWS_PER_INPUT = 3;
/** The number of inputs that are searched for patterns. Those with the highest variance are used. */
const MAX_SEARCHED_INPUTS = 32;
const SOFTMAX_ITERATIONS = 60;
const SOFTMAX_MOMENTUM = 0.85;

/**
 * Estimates the fraction of a linear model's squared training error that a nonlinear model could remove, from 0 to 1.
 * The estimate is conservative: it is 0 if the residuals look like noise, or if the table is too wide to tell.
 *
 * Two tests complement each other. Nearest neighbors find any smooth pattern in a few inputs, and products of two
 * inputs find curvature and interactions among many irrelevant inputs.
 */
export function nonlinearity(dataset: Dataset): number {
  const isClassifier = dataset.task === 'classification';
  // Least squares does not fit the other tasks, so even a linear table would leave a pattern in the residuals.
  if (!isClassifier && dataset.task !== 'regression') return 0;
  const size = sampleSize(dataset);
  const outputs = isClassifier ? dataset.outputShape.at(-1)! : dataset.targetSize;
  const iterations = isClassifier ? SOFTMAX_ITERATIONS : 1;
  const affordable = Math.floor(MAX_OPERATIONS / (size * (size + outputs * iterations)));
  const rows = Math.min(dataset.train.count, MAX_ROWS, affordable);
  if (rows < MIN_ROWS_PER_INPUT * size) return 0;

  const { inputs, targets } = sampleColumns(dataset, rows, outputs);
  const residuals = linearResiduals(orthonormalBasis(inputs), targets, isClassifier);
  const searched = inputs
    .map(centered)
    .sort((left, right) => dot(right, right) - dot(left, left))
    .slice(0, MAX_SEARCHED_INPUTS);
  const share = Math.max(neighborShare(searched, residuals), productShare(searched, residuals));
  return Number.isFinite(share) ? Math.min(1, share) : 0;
}

/** Reads evenly spaced training rows. Classes are one-hot encoded. */
function sampleColumns(dataset: Dataset, rows: number, outputs: number) {
  const { train } = dataset;
  const sample = new Float32Array(sampleSize(dataset));
  const target = new Float32Array(dataset.targetSize);
  const inputs = Array.from(sample, () => new Float64Array(rows));
  const targets = Array.from({ length: outputs }, () => new Float64Array(rows));
  for (let row = 0; row < rows; row++) {
    const index = Math.floor((row * train.count) / rows);
    train.read(index, sample, 0);
    readTargets(train, index, target, 0);
    for (const [input, column] of inputs.entries()) column[row] = sample[input]!;
    if (dataset.task === 'classification') targets[target[0]!]![row] = 1;
    else for (const [output, column] of targets.entries()) column[row] = target[output]!;
  }
  return { inputs, targets };
}

/** Runs Gram-Schmidt on a constant column and the inputs. Columns that depend on earlier ones are dropped. */
function orthonormalBasis(inputs: readonly Column[]): Column[] {
  const basis: Column[] = [];
  for (const input of [inputs[0]!.map(() => 1), ...inputs]) {
    const column = input.slice();
    for (const earlier of basis) addScaled(column, earlier, -dot(column, earlier));
    const squares = dot(column, column);
    if (squares > 1e-10 * dot(input, input)) basis.push(column.map((value) => value / Math.sqrt(squares)));
  }
  return basis;
}

/** Returns the residuals of softmax regression for classes, and otherwise those of least squares. */
function linearResiduals(basis: readonly Column[], targets: readonly Column[], isClassifier: boolean): Column[] {
  const residuals = targets.map((target) => target.slice());
  if (!isClassifier) {
    for (const residual of residuals) for (const column of basis) addScaled(residual, column, -dot(residual, column));
    return residuals;
  }
  // Gradient descent with momentum. In an orthonormal basis, the curvature is at most 1/2, so a step of 2 is stable.
  const logits = targets.map((target) => new Float64Array(target.length));
  const velocities = logits.map((logit) => logit.slice());
  for (let iteration = 0; ; iteration++) {
    for (let row = 0; row < targets[0]!.length; row++) {
      let largest = Number.NEGATIVE_INFINITY;
      for (const logit of logits) largest = Math.max(largest, logit[row]!);
      let total = 0;
      for (let k = 0; k < logits.length; k++) {
        residuals[k]![row] = Math.exp(logits[k]![row]! - largest);
        total += residuals[k]![row]!;
      }
      for (let k = 0; k < logits.length; k++) residuals[k]![row] = targets[k]![row]! - residuals[k]![row]! / total;
    }
    if (iteration === SOFTMAX_ITERATIONS) return residuals;
    for (const [k, velocity] of velocities.entries()) {
      addScaled(velocity, velocity, SOFTMAX_MOMENTUM - 1);
      for (const column of basis) addScaled(velocity, column, 2 * dot(residuals[k]!, column));
      addScaled(logits[k]!, velocity, 1);
    }
  }
}

/** Returns a lower bound on the correlation between the residuals of a row and those of its nearest neighbor. */
function neighborShare(inputs: readonly Column[], residuals: readonly Column[]): number {
  const rows = inputs[0]!.length;
  const terms = new Float64Array(rows);
  const distances = new Float64Array(rows);
  for (let row = 0; row < rows; row++) {
    distances.fill(0);
    distances[row] = Number.POSITIVE_INFINITY;
    for (const column of inputs) {
      const value = column[row]!;
      for (let other = 0; other < rows; other++) distances[other]! += (column[other]! - value) ** 2;
    }
    // Start after `row`, so that rows with equal inputs do not all get the same neighbor.
    let nearest = row;
    for (let step = 1; step < rows; step++) {
      const other = (row + step) % rows;
      if (distances[other]! < distances[nearest]!) nearest = other;
    }
    for (const residual of residuals) terms[row]! += residual[row]! * residual[nearest]!;
  }
  // Mutual neighbors contribute the same term twice, so this is about two standard errors.
  const excess = sum(terms) - 2.5 * Math.sqrt(dot(terms, terms));
  return excess > 0 ? excess / sumOfSquares(residuals) : 0;
}

/** Returns the largest fraction of the squared residuals that a product of two inputs explains beyond chance. */
function productShare(inputs: readonly Column[], residuals: readonly Column[]): number {
  // The largest of n normal z-scores has a square of about 2 ln n. The margin makes false alarms rare.
  const threshold = 2 * Math.log((residuals.length * inputs.length * (inputs.length + 1)) / 2) + 6;
  const product = new Float64Array(inputs[0]!.length);
  let largest = 0;
  for (const [index, left] of inputs.entries()) {
    for (const right of inputs.slice(index)) {
      const mean = dot(left, right) / product.length;
      for (let row = 0; row < product.length; row++) product[row] = left[row]! * right[row]! - mean;
      let explained = 0;
      for (const residual of residuals) {
        let variance = 0;
        for (let row = 0; row < product.length; row++) variance += (product[row]! * residual[row]!) ** 2;
        const square = dot(product, residual) ** 2;
        if (square > threshold * variance) explained += square / dot(product, product);
      }
      largest = Math.max(largest, explained);
    }
  }
  return largest > 0 ? largest / sumOfSquares(residuals) : 0;
}

function centered(column: Column): Column {
  const mean = sum(column) / column.length;
  return column.map((value) => value - mean);
}

function sum(column: Column): number {
  return column.reduce((total, value) => total + value, 0);
}

function sumOfSquares(columns: readonly Column[]): number {
  return columns.reduce((total, column) => total + dot(column, column), 0);
}
