# Tests that weigh the broker's process. `--full` runs them at the sizes of a real overload.
memory_env = {'PYTHONPATH': meson.project_source_root(), 'PYTHONDONTWRITEBYTECODE': '1'}
