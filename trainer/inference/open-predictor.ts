import type { BackendName } from '../../src/config/backends.ts';
import type { Container } from '../formats/mur/container.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { computePredictor } from './compute-predictor.ts';
import type { Predictor } from './predictor.ts';
import { ResidentPredictor } from './resident-predictor.ts';

/** Prepares a model's weights for inference on a backend that has started. */
export async function openPredictor(backend: BackendName, container: Container): Promise<Predictor> {
  if (backend !== 'native' && backend !== 'wasm') return computePredictor(backend, container);
  return ResidentPredictor.open(backend, modelSpecOf(container.model.topology), container.tensors);
}
