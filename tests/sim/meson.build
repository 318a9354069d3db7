broker_sim = executable('broker_sim', 'broker_sim.cc', 'oracle.cc',
  include_directories: build_root, dependencies: [server], override_options: brisk)
test('broker_sim', broker_sim, args: ['1', sanitized ? '25' : '150'], suite: ['fast', 'sim'], timeout: 300)
foreach reactors : ['2', '3', '64']
  test('broker_sim, ' + reactors + ' reactors', broker_sim, args: ['1000', sanitized ? '5' : '30', reactors],
    suite: ['fast', 'sim'], timeout: 300)
endforeach
# The simulated disk under a whole server (tests/support/power_cut.py).
if not sanitized
  add_languages('c', native: false)
  disk_journal = shared_module('disk_journal', 'disk_journal.c', name_prefix: '', include_directories: build_root,
    dependencies: dependency('dl'), override_options: ['c_std=gnu2x'])
  power_cut = executable('power_cut', 'power_cut.cc', include_directories: build_root, dependencies: [sim_disk],
    override_options: brisk)
endif
