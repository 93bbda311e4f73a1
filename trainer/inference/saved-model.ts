import type { BackendName } from '../../src/config/backends.ts';
import type { Container } from '../formats/mur/container.ts';
import type { Usage } from '../formats/mur/usage.ts';
import { usageOf } from '../formats/mur/usage-of.ts';
import { setTensorFlowEnvironment } from '../machine/tensorflow-home.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import type { BackendOptions } from './inference-backend.ts';
import type { Predictor } from './predictor.ts';

/** The contents of a model file. Its weights are prepared on first use, and then replace the stored ones. */
export class SavedModel {
  readonly model: Container['model'];
  declare readonly usage?: Usage;
  /** The stored usage, or else the default one. */
  readonly effectiveUsage: Usage;
  readonly #fingerprint: string;
  readonly #options: BackendOptions;
  #weights: Pick<Predictor, 'tensors'>;
  #backend: BackendName | undefined;
  #predictor: Promise<Predictor> | undefined;

  constructor({ model, usage, fingerprint, tensors }: Container, options: BackendOptions) {
    this.model = model;
    if (usage !== undefined) this.usage = usage;
    this.effectiveUsage = usageOf(this);
    this.#fingerprint = fingerprint;
    this.#options = options;
    this.#weights = { tensors: () => tensors };
  }

  /** Starts the backend, which is selected only once. Throws BACKEND_UNAVAILABLE. */
  async backend(): Promise<BackendName> {
    if (this.#backend !== undefined) return this.#backend;
    // The environment must be set before TensorFlow.js loads.
    const showOtherGpus = setTensorFlowEnvironment();
    const { startInferenceBackend } = await import('./inference-backend.ts');
    this.#backend = await startInferenceBackend(modelSpecOf(this.model.topology), this.#options).finally(showOtherGpus);
    return this.#backend;
  }

  /** Throws BACKEND_UNAVAILABLE, in which case the next call tries again. */
  predictor(): Promise<Predictor> {
    this.#predictor ??= this.#prepare().catch((error) => {
      this.#predictor = undefined;
      throw error;
    });
    return this.#predictor;
  }

  /** Returns the model with all its weights, which may take a copy of them. */
  container(): Container {
    const { model, usage } = this;
    return { model, fingerprint: this.#fingerprint, tensors: this.#weights.tensors(), ...(usage && { usage }) };
  }

  async #prepare(): Promise<Predictor> {
    const backend = await this.backend();
    const { openPredictor } = await import('./open-predictor.ts');
    const predictor = await openPredictor(backend, this.container());
    this.#weights = predictor;
    return predictor;
  }
}
