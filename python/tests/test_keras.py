"""What is particular to Keras. test_contract.py has what all clients promise, on both backends."""

import numpy as np
import pytest

import murmuration
from support import assert_agree, in_threads, places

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
