import keras
import numpy as np
from keras import layers, ops

from murmuration.keras import SwarmCallback, load

from . import task


class Mlp(keras.Model):
    """Its first input is the index of the sample. Its integer variables stay local."""

    def __init__(self):
        super().__init__()
        self.body = keras.Sequential([layers.Dense(width, "tanh" if width > 1 else None) for width in task.WIDTHS[1:]])
        self.indices = self.add_weight(shape=(task.BATCH,), initializer="zeros", dtype="int32", trainable=False)
        self.scale = self.add_weight(shape=(), initializer="ones", dtype="int32", trainable=False)

    def call(self, x, training=False):
        if training:
            self.indices.assign(ops.cast(x[:, 0], "int32"))
        return self.body(x[:, 1:])

    def compute_loss(self, *args, **kwargs):
        return ops.cast(self.scale, "float32") * super().compute_loss(*args, **kwargs)


class Observer(keras.callbacks.Callback):
    def __init__(self, plan, callback):
        super().__init__()
        self.plan, self.callback, self.seen, self.first_step = plan, callback, [], None

    def on_train_batch_begin(self, batch, logs=None):
        self.first_step = self.first_step if self.seen else self.callback.swarm.steps
        self.model.scale.assign(int(self.plan.scale(len(self.seen) // task.BATCH)))

    def on_train_batch_end(self, batch, logs=None):
        self.seen += list(ops.convert_to_numpy(self.model.indices))


def train(options, plan):
    inputs = np.concatenate([np.arange(task.SAMPLES, dtype=np.float32)[:, None], task.INPUTS], axis=1)
    model = Mlp()
    optimizer = keras.optimizers.SGD(task.LEARNING_RATE, task.MOMENTUM, use_ema=True, ema_momentum=task.EMA_DECAY)
    model.compile(optimizer, "mse")
    callback = SwarmCallback(scheduler=plan.learning_rate, **options)
    observer = Observer(plan, callback)
    last = plan.folder / f"{options['shard']}.weights.h5"
    callbacks = [keras.callbacks.ModelCheckpoint(last, save_weights_only=True), callback, observer]
    epochs = 100 if "max_steps" in options else plan.steps * task.BATCH // task.SAMPLES
    model.fit(inputs, task.TARGETS, task.BATCH, epochs, verbose=0, callbacks=callbacks)
    # `fit` ends by replacing the weights with their average.
    ema = [ops.convert_to_numpy(each).copy() for each in model.trainable_weights]
    learning_rate = ops.convert_to_numpy(optimizer.learning_rate)
    model.load_weights(last)
    return task.result(
        callback.swarm,
        callback.summary,
        first_step=observer.first_step,
        seen=observer.seen,
        weights=map(ops.convert_to_numpy, model.trainable_weights),
        ema=ema,
        loss=np.mean((ops.convert_to_numpy(model(inputs)) - task.TARGETS) ** 2) / task.TARGETS.var(),
        learning_rate=learning_rate,
    )


def build_normalized():
    return keras.Sequential([keras.Input([task.WIDTHS[0]]), layers.BatchNormalization(epsilon=1e-5), layers.Dense(3)])


def as_in_pytorch(name, _):
    norm = {"gamma": "0.weight", "beta": "0.bias", "moving_mean": "0.running_mean", "moving_variance": "0.running_var"}
    return {**norm, "kernel": ("1.weight", (1, 0)), "bias": "1.bias"}[name.rpartition("/")[2]]


def train_and_reload(options, path):
    model, loaded = build_normalized(), build_normalized()
    model.compile("sgd", "mse")
    inputs, last = np.concatenate(task.site_batches(options["shard"])), path.with_suffix(".keras")
    callback = SwarmCallback(split=False, layout=as_in_pytorch, **options)
    model.fit(inputs, inputs[:, :3], task.BATCH, verbose=0, callbacks=[keras.callbacks.ModelCheckpoint(last), callback])
    callback.swarm.save(path)
    load(loaded, path, layout=as_in_pytorch)
    models = model, loaded, keras.saving.load_model(last)
    return callback.summary, [ops.convert_to_numpy(each(task.INPUTS)) for each in models]
