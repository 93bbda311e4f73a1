"""What is particular to Keras. test_contract.py has what all clients promise, on both backends."""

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


def test_early_stopping_ends_all_peers_with_equal_weights_and_statistics():
    import keras

    models, callbacks = [build(), build()], [murmuration.keras.SwarmCallback(**each) for each in places(2)]
    stoppers = [[keras.callbacks.EarlyStopping("loss", min_delta=10, patience=2)], []]

    def fit(model, callback, others):
        return len(model.fit(X, X, epochs=10_000, verbose=0, callbacks=[callback, *others]).epoch)

    assert in_threads(fit, models, callbacks, stoppers)[0] == 3
    assert_agree([each.summary for each in callbacks])
    assert all(map(np.array_equal, *(each.get_weights() for each in models)))


@pytest.mark.parametrize(("accumulation", "per_execution", "steps"), [(None, 1, 14), (2, 1, 7), (None, 3, 14)])
def test_every_fit_counts_its_optimizer_steps(accumulation, per_execution, steps):
    import keras

    optimizer = keras.optimizers.SGD(gradient_accumulation_steps=accumulation)
    model, callback = build(optimizer, steps_per_execution=per_execution), murmuration.keras.SwarmCallback()
    for _ in range(2):
        model.fit(X, X, epochs=2, verbose=0, callbacks=[callback])
        assert callback.summary["steps"] == steps


def test_other_data_than_arrays_is_split_only_on_request():
    def batches():
        while True:
            yield X[:8], X[:8]

    def fit(place, split):
        callback = murmuration.keras.SwarmCallback(split=split, **place)
        build().fit(batches(), steps_per_epoch=5, shuffle=False, verbose=0, callbacks=[callback])
        return callback.summary

    with pytest.warns(UserWarning, match="has not split the training data") as caught:
        assert_agree(in_threads(fit, places(2), [None, True]))
    assert sum("has not split" in str(each.message) for each in caught) == 1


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
        return callback.summary

    models, paths = [build_for(X + site) for site in range(3)], [tmp_path / f"{site}.keras" for site in range(2)]
    summaries = in_threads(fit, places(2), models[:2], paths)
    assert ["STATISTICS_REPLACED" in each["warnings"] for each in summaries] == [False, True]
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
