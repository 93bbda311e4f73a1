import type { Strategy } from '../strategy.ts';
import { none } from './dense.ts';
import { DIVSHARE_PARAMETERS } from './mixing/fragment-averages.ts';
import { mixingBy } from './mixing/mixing.ts';

/** These strategies publish no updates, but mix their models through a coordinator. */
const ownModel: Strategy = { ...none, isIsolated: false, defaults: { localSteps: 1 }, fixed: { topology: 'direct' } };

/** Asynchronous decentralized SGD (AD-PSGD): after each round, a peer averages its model with one other peer. */
export const adPsgd: Strategy = { ...ownModel, createCoordinator: mixingBy('pairs') };

/** DivShare: peers send fragments of their models to random peers, and average the fragments that they receive. */
export const divShare: Strategy = {
  ...ownModel,
  defaults: { localSteps: 16 },
  parameters: DIVSHARE_PARAMETERS,
  createCoordinator: mixingBy('fragments'),
};

/** ConSGD: an asynchronous parameter server that gives all updates the same weight. */
export const conSgd: Strategy = {
  ...ownModel,
  settable: ['localSteps', 'contribution'],
  createCoordinator: mixingBy('server'),
  addsUp: true,
};

/** DynSGD: an asynchronous parameter server that gives stale updates less weight. */
export const dynSgd: Strategy = { ...conSgd, createCoordinator: mixingBy('server-by-age') };
