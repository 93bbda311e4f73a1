/**
 * How an optimizer scales its steps. An `adaptive` one, such as Adam, divides by the gradient's magnitude, and a `linear`
 * one, such as SGD, does not.
 */
export type StepScaling = 'linear' | 'adaptive';
