import type { Layout, TensorSlot } from '../../config/variable-layout.ts';
import { linearKMeans } from './k-means.ts';
import type { Quantizer } from './quantizer.ts';

/** The maximum number of clusters per convolution, and the minimum average number of windows per cluster. */
const MAX_CENTROIDS = 256;
const MIN_CLUSTER_SIZE = 8;
/** Convolutions with fewer windows are not worth clustering. */
const MIN_WINDOWS = 256;
/** The number of k-means iterations for the first fit and for later refinements. */
const FRESH_SWEEPS = 10;
const REFINING_SWEEPS = 2;

/** Clusters the windows of convolutions (see `SharedWindows`), and quantizes other tensors with k-means. */
export const clusteredKernels: Quantizer = {
  ...linearKMeans,
  name: 'clustered-kernels',
  sharesWindows: true,
  unmetRequirement: ({ tensors }: Layout) =>
    tensors.some(hasWindows) ? null : `a convolution with at least ${MIN_WINDOWS} channel-filter pairs`,
};

/** Returns whether the tensor is a convolution kernel with enough windows to cluster. */
export function hasWindows({ role, name, shape }: TensorSlot): boolean {
  const [height, width, channels, filters] = shape as [number, number, number, number];
  const isWhole = role === 'kernel' && shape.length === 4 && !name.endsWith('/depthwise_kernel');
  return isWhole && height * width > 1 && channels * filters >= MIN_WINDOWS;
}

/**
 * Clusters a convolution's windows and replaces each with its cluster mean (Son et al., Clustering Convolutional
 * Kernels, ECCV 2018, section 3.1). A window is the 2D kernel that connects one input channel to one filter. Cluster
 * assignments change only in `refresh`.
 */
export class SharedWindows {
  readonly #rows: number;
  readonly #columns: number;
  /** The cluster of each window. The kernel is viewed as a matrix with one window per column. */
  readonly #clusters: Uint16Array;
  /** A row-major matrix with one centroid per column. */
  #centroids: Float32Array;
  readonly #count: number;
  #isFresh = true;

  constructor({ shape, size }: TensorSlot) {
    this.#rows = shape[0]! * shape[1]!;
    this.#columns = size / this.#rows;
    this.#count = Math.min(MAX_CENTROIDS, Math.floor(this.#columns / MIN_CLUSTER_SIZE));
    this.#clusters = new Uint16Array(this.#columns);
    this.#centroids = new Float32Array(this.#rows * this.#count);
  }

  /** Runs k-means, starting from the previous centroids if there are any. */
  refresh(kernel: Float32Array): void {
    if (this.#isFresh) this.#centroids = this.#initialCentroids(kernel);
    for (let sweep = this.#isFresh ? FRESH_SWEEPS : REFINING_SWEEPS; sweep > 0; sweep--) {
      this.#assign(kernel);
      this.#centroids = this.#means(kernel);
    }
    this.#isFresh = false;
  }

  /** Writes `kernel` to `into` with each window replaced by its cluster mean. */
  share(kernel: Float32Array, into: Float32Array): void {
    const means = this.#means(kernel);
    for (let row = 0, at = 0; row < this.#rows; row++) {
      const from = row * this.#count;
      for (let column = 0; column < this.#columns; column++) into[at++] = means[from + this.#clusters[column]!]!;
    }
  }

  #initialCentroids(kernel: Float32Array): Float32Array {
    return this.#centroids.map((_, i) => {
      const row = Math.floor(i / this.#count);
      const cluster = i % this.#count;
      return kernel[row * this.#columns + Math.floor(((cluster + 0.5) * this.#columns) / this.#count)]!;
    });
  }

  #assign(kernel: Float32Array): void {
    const distances = new Float64Array(this.#count);
    for (let column = 0; column < this.#columns; column++) {
      distances.fill(0);
      for (let row = 0; row < this.#rows; row++) {
        const entry = kernel[row * this.#columns + column]!;
        const from = row * this.#count;
        for (let k = 0; k < distances.length; k++) {
          const off = entry - this.#centroids[from + k]!;
          distances[k]! += off * off;
        }
      }
      let nearest = 0;
      for (let k = 1; k < distances.length; k++) if (distances[k]! < distances[nearest]!) nearest = k;
      this.#clusters[column] = nearest;
    }
  }

  /** Returns the mean of each cluster. An empty cluster keeps its centroid. */
  #means(kernel: Float32Array): Float32Array {
    const members = new Uint32Array(this.#count);
    for (const cluster of this.#clusters) members[cluster]!++;
    const means = new Float32Array(this.#centroids.length);
    for (let row = 0, at = 0; row < this.#rows; row++) {
      const from = row * this.#count;
      for (let column = 0; column < this.#columns; column++) means[from + this.#clusters[column]!]! += kernel[at++]!;
    }
    return means.map((sum, i) =>
      members[i % this.#count] === 0 ? this.#centroids[i]! : sum / members[i % this.#count]!,
    );
  }
}
