"""What is particular to Keras. test_contract.py has what all clients promise, on both backends."""

import threading

import numpy as np
import pytest

import murmuration
from support import assert_agree, in_threads, places, wait_until

pytestmark = pytest.mark.own_process

X = np.random.default_rng(0).standard_normal((200, 4), np.float32)


def build(optimizer=None, **settings):
    import keras

    layers = [keras.Input([4]), keras.layers.Dense(8, name="block_3"), keras.layers.BatchNormalization()]
    model = keras.Sequential([*layers, keras.layers.Dense(8), keras.layers.Dense(4)])
    model.compile(optimizer or keras.optimizers.Adam(0.01), "mse", **settings)
    return model


def test_names_do_not_depend_on_the_models_that_a_process_has_built_before():
    from murmuration._keras.variables import Variables

    first, second = (list(Variables(build()).arrays()) for _ in range(2))
    assert first == second
    assert {"sequential/block_3/kernel", "sequential/dense/kernel", "sequential/dense_1/bias"} < set(first)


def test_early_stopping_ends_all_peers_with_equal_weights_and_statistics(tmp_path):
    import keras

    models, callbacks = [build(), build()], [murmuration.keras.SwarmCallback(**each) for each in places(2)]
    checkpoint = keras.callbacks.ModelCheckpoint(tmp_path / "{epoch}.weights.h5", save_weights_only=True)
    stoppers = [[checkpoint, keras.callbacks.EarlyStopping("loss", min_delta=10, patience=2)], []]

    def fit(model, callback, others):
        return len(model.fit(X, X, epochs=10_000, verbose=0, callbacks=[callback, *others]).epoch)

    assert in_threads(fit, models, callbacks, stoppers)[0] == 3
    assert_agree([each.summary for each in callbacks])
    assert all(map(np.array_equal, *(each.get_weights() for each in models)))
    models[0].load_weights(tmp_path / "3.weights.h5")
    assert all(map(np.array_equal, *(each.get_weights() for each in models)))


def test_peers_refuse_arrays_that_differ():
    def fit(model, place, labels):
        with pytest.raises(murmuration.MurmurationError, match="the difference is in array 2;"):
            model.fit(X, labels, verbose=0, callbacks=[murmuration.keras.SwarmCallback(**place)])

    in_threads(fit, [build(), build()], places(2), [X, -X])


@pytest.mark.parametrize(("accumulation", "per_execution", "steps"), [(2, 1, 7), (None, 3, 14)])
def test_every_fit_counts_its_optimizer_steps(accumulation, per_execution, steps):
    import keras

    optimizer = keras.optimizers.SGD(gradient_accumulation_steps=accumulation)
    model, callback = build(optimizer, steps_per_execution=per_execution), murmuration.keras.SwarmCallback()
    for _ in range(2):
        model.fit(X, X, epochs=2, verbose=0, callbacks=[callback])
        assert callback.summary["steps"] == steps


def test_other_data_than_arrays_needs_a_choice_of_split():
    def batches():
        while True:
            yield X[:8], X[:8]

    def fit(place, split):
        callback = murmuration.keras.SwarmCallback(split=split, **place)
        build().fit(batches(), steps_per_epoch=5, shuffle=False, verbose=0, callbacks=[callback])
        return callback.summary

    assert_agree(in_threads(fit, places(2), [False, True]))
    assert fit({}, None)["complete"]
    with pytest.raises(murmuration.MurmurationError, match="pass split=True if they do"):
        in_threads(fit, places(2), [None, None])


def test_a_scheduler_of_epochs_ends_with_the_swarm_on_a_peer_that_took_few_steps():
    import keras

    def fit(place, model, order):
        callback = murmuration.keras.SwarmCallback(max_steps=20, **place)
        scheduler = keras.callbacks.LearningRateScheduler(lambda epoch, rate: rate / 2)

        def fall_behind(batch, logs):
            if "join" in place:
                wait_until(is_far_ahead.is_set)
            elif callback.swarm.steps >= 36:
                is_far_ahead.set()

        callbacks = [*[callback, scheduler][::order], keras.callbacks.LambdaCallback(on_train_batch_begin=fall_behind)]
        model.fit(X, X, batch_size=40, epochs=100, verbose=0, callbacks=callbacks)
        return float(model.optimizer.learning_rate)

    is_far_ahead = threading.Event()
    assert in_threads(fit, places(2), [build(), build()], [-1, 1]) == pytest.approx([0.01 / 2**4] * 2)


def rates_of_fit(model, callback, epochs):
    """Returns the swarm's progress before each batch, and the rate that the compiled step has applied to it."""
    import keras

    progress, biases = [], []

    def record(batch, logs):
        progress.append(callback.swarm.progress)
        biases.append(float(recorder.model.weights[-1].numpy()[0]))

    recorder = keras.callbacks.LambdaCallback(on_train_batch_begin=record)
    model.fit(np.zeros((16, 1)), np.zeros(16), batch_size=2, epochs=epochs, verbose=0, callbacks=[callback, recorder])
    return progress[:-1], -np.diff(biases)


def with_rising_rate(**settings):
    """Returns a model whose bias has a gradient of 1. Its rate is 0.001 times the schedule's step, plus 0.1."""
    import keras

    model = keras.Sequential([keras.Input([1]), keras.layers.Dense(1)])
    schedule = keras.optimizers.schedules.PolynomialDecay(0.1, 1000, 1.1)
    model.compile(keras.optimizers.SGD(schedule, **settings), lambda _, outputs: outputs)
    return model


def assert_schedule_continues(accumulation, tmp_path):
    unit, model = accumulation or 1, with_rising_rate(gradient_accumulation_steps=accumulation)
    rates_of_fit(model, murmuration.keras.SwarmCallback(state=tmp_path), 1)
    model = with_rising_rate(gradient_accumulation_steps=accumulation)
    _, rates = rates_of_fit(model, murmuration.keras.SwarmCallback(state=tmp_path), 2)
    assert rates[unit - 1 :: unit] == pytest.approx(0.1 + np.arange(8, 15)[unit - 1 :: unit] / 1000, abs=1e-5)
    _, rates = rates_of_fit(model, murmuration.keras.SwarmCallback(), 1)
    assert rates[unit - 1] == pytest.approx(0.1 + (15 + unit) / 1000, abs=1e-5)
    assert isinstance(model.optimizer.get_config()["learning_rate"], dict)


def test_the_optimizers_schedule_continues_at_the_swarms_progress(tmp_path):
    assert_schedule_continues(2, tmp_path)


def test_the_optimizers_schedule_continues_on_several_devices(tmp_path):
    import keras

    with keras.distribution.DataParallel().scope():
        assert_schedule_continues(None, tmp_path)


def test_with_max_steps_the_optimizers_schedule_follows_the_swarm():
    """The other peer takes no step, so this one takes two for each of the swarm."""
    models = [with_rising_rate(), with_rising_rate()]
    options = [{**place, "split": split} for place, split in zip(places(2), [True, False])]
    callbacks = [murmuration.keras.SwarmCallback(max_steps=100, **each) for each in options]

    def idle():
        callbacks[1].set_model(models[1])
        callbacks[1].set_params({"steps": 8, "epochs": 1})
        callbacks[1].on_epoch_begin(0)
        callbacks[1].swarm.leave()

    (progress, rates), _ = in_threads(lambda run: run(), [lambda: rates_of_fit(models[0], callbacks[0], 100), idle])
    assert len(progress) > 150
    # A sync may move the bias too.
    assert np.median(np.abs(rates - 0.1 - np.array(progress) / 1000)) < 1e-4


def test_adapted_sites_pool_their_statistics_by_sample_count():
    import keras

    def fit(place, model, inputs):
        model.fit(inputs, inputs, verbose=0, callbacks=[murmuration.keras.SwarmCallback(split=False, **place)])

    sites = [X, 3 * X[: len(X) // 4 + 1] + 5]
    models = [keras.Sequential([keras.Input([4]), keras.layers.Normalization(), keras.layers.Dense(4)]) for _ in sites]
    for model, inputs in zip(models, sites):
        model.layers[0].adapt(inputs)
        model.compile("sgd", "mse")
    in_threads(fit, places(2), models, sites)
    for model in models:
        normalized = keras.ops.convert_to_numpy(model.layers[0](np.concatenate(sites)))
        assert np.allclose([normalized.mean(0), normalized.std(0) - 1], 0, atol=1e-4)


def test_adapted_sites_with_data_of_unknown_length_predict_alike_from_their_last_checkpoints(tmp_path):
    import keras

    def build_for(inputs):
        scale = keras.layers.Normalization()
        scale.adapt(inputs)
        model = keras.Sequential([keras.Input([4]), scale, keras.layers.BatchNormalization(), keras.layers.Dense(4)])
        model.compile("adam", "mse")
        model.predict(X, verbose=0)
        return model

    def fit(place, model, path):
        callback = murmuration.keras.SwarmCallback(split=False, **place)
        batches = ((each + place.get("shard", 0), each) for each in np.split(X, 10))
        model.fit(batches, shuffle=False, verbose=0, callbacks=[keras.callbacks.ModelCheckpoint(path), callback])
        callback.swarm.save(path.with_suffix(".mur"))

    models, paths = [build_for(X + site) for site in range(3)], [tmp_path / f"{site}.keras" for site in range(2)]
    in_threads(fit, places(2), models[:2], paths)
    both = np.concatenate([X, X + 1])
    assert np.allclose(models[1].layers[0].get_weights()[:2], [both.mean(0), both.var(0)], atol=1e-5)
    murmuration.keras.load(models[2], tmp_path / "1.mur")
    first, *others = (each.predict(X, verbose=0) for each in [*models, *map(keras.saving.load_model, paths)])
    assert all(np.array_equal(first, each) for each in others)


def test_loaded_statistics_apply_although_the_old_compiled_steps_are_still_alive(tmp_path):
    import keras

    def build_for(inputs):
        scale = keras.layers.Normalization()
        scale.adapt(inputs)
        model = keras.Sequential([keras.Input([4]), scale, keras.layers.Dense(4)])
        model.compile(keras.optimizers.SGD(0.0), "mse")
        return model

    def losses_of(model):
        return [model.evaluate(X, X, verbose=0), *model.fit(X, X, verbose=0).history["loss"]]

    saved, loaded, callback = build_for(X), build_for(X + 5), murmuration.keras.SwarmCallback()
    saved.fit(X, X, verbose=0, callbacks=[callback])
    callback.swarm.save(tmp_path / "model.mur")
    losses_of(loaded)
    _alive = loaded.train_function, loaded.test_function
    murmuration.keras.load(loaded, tmp_path / "model.mur")
    assert losses_of(loaded) == pytest.approx(losses_of(saved), rel=1e-4)


def test_a_peer_leaves_when_fit_raises_an_exception():
    import keras

    callback = murmuration.keras.SwarmCallback()
    trouble = keras.callbacks.LambdaCallback(on_train_batch_begin=lambda batch, logs: 1 / (3 - batch))
    with pytest.raises(ZeroDivisionError):
        build().fit(X, X, verbose=0, callbacks=[callback, trouble])
    wait_until(lambda: callback.swarm._has_left)


def test_with_state_each_fit_takes_its_steps_and_may_train_other_layers(tmp_path):
    model, callback = build(), murmuration.keras.SwarmCallback(state=tmp_path)
    for is_trainable in (False, True):
        model.layers[0].trainable = is_trainable
        model.compile("sgd", "mse")
        model.fit(X, X, verbose=0, callbacks=[callback])
        assert (callback.summary["steps"], callback.summary["warnings"]) == (7, [])


def test_a_stateful_model_gets_consecutive_batches():
    import keras

    def fit(place, model):
        seen, series = [], np.arange(6.0)[:, None]
        # Zero inputs and no bias give an output of zero, so the loss is the label.
        model.compile("sgd", "mae")
        record = keras.callbacks.LambdaCallback(on_train_batch_end=lambda n, logs: seen.append((n + 1) * logs["loss"]))
        callbacks = [murmuration.keras.SwarmCallback(**place), record]
        model.fit(np.zeros((6, 1, 1)), series, batch_size=1, shuffle=False, verbose=0, callbacks=callbacks)
        return np.diff([0, *seen]).round().tolist()

    layers = [keras.layers.SimpleRNN(1, stateful=True, use_bias=False) for _ in range(2)]
    models = [keras.Sequential([keras.Input(batch_shape=(1, 1, 1)), each]) for each in layers]
    assert in_threads(fit, places(2), models) == [[0, 1, 2, 3, 4, 5], [3, 4, 5, 0, 1, 2]]
