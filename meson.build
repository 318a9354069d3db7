project('pipit', 'cpp',
  version: '0.9.0',
  license: 'Apache-2.0',
  meson_version: '>=1.0.0',
  default_options: ['warning_level=3', 'buildtype=debugoptimized', 'b_ndebug=if-release', 'default_library=both',
                    'pkgconfig.relocatable=true'])

cxx = meson.get_compiler('cpp')
# Apple numbers its clang differently, so only the check of features below judges it.
is_apple_clang = cxx.get_define('__apple_build_version__') != ''
oldest_compilers = {'gcc': '16', 'clang': is_apple_clang ? '0' : '22'}
if cxx.get_id() not in oldest_compilers or cxx.version().version_compare('<' + oldest_compilers[cxx.get_id()])
  error('Building Pipit needs GCC 16 or clang 22, but the compiler is @0@ @1@. '.format(cxx.get_id(), cxx.version()) +
        'Name a newer one in CXX, such as CXX=clang++-22, and use an empty build folder. ' +
        'Programs that use an installed Pipit need only C++20.')
endif
# The sources are C++23, and the public headers C++20. Debian 12's meson has no `cpp_std` for C++23,
# and warns of the spelling with one dash.
cpp_standard = cxx.first_supported_argument('--std=c++23')
add_project_arguments(cpp_standard, language: 'cpp')
# clang takes the standard library of the system, which can be much older.
foreach feature : ['__cpp_explicit_this_parameter', '__cpp_lib_expected']
  assert(cxx.get_define(feature, prefix: '#include <version>', args: cpp_standard) != '',
    f'Building Pipit needs C++23, but this compiler or its standard library lacks @feature@. ' +
    'Install libstdc++ 12 or newer; on macOS, update Xcode or use the clang of Homebrew.')
endforeach
# Each platform folder has both files. The portable one is that of macOS and FreeBSD; it runs on Linux, too.
platform_variant = host_machine.system() == 'linux' and get_option('platform') == 'auto' ? 'linux.cc' : 'portable.cc'
windows = host_machine.system() == 'windows'
if windows
  platform_variant = 'windows.cc'
  # uv.h includes windows.h, which would define min, max and ERROR.
  add_project_arguments('-DNOMINMAX', '-DWIN32_LEAN_AND_MEAN', '-DNOGDI', '-D_WIN32_WINNT=0x0A00',
    get_option('default_library') == 'static' ? [] : '-DPIPIT_BUILDING_DLL', language: 'cpp')
endif
static_broker = get_option('static_broker')
assert(not static_broker or get_option('default_library') == 'static', '-Dstatic_broker=true needs -Ddefault_library=static')
# The shared library exports what is marked PIPIT_API.
add_project_arguments(windows ? [] : ['-fvisibility=hidden', '-fvisibility-inlines-hidden'], language: 'cpp')
add_project_arguments(cxx.get_supported_arguments(
  '-Wshadow', '-Wnon-virtual-dtor', '-Woverloaded-virtual', '-Wno-missing-field-initializers'),
  language: 'cpp')
add_project_arguments('-DXXH_INLINE_ALL', language: 'cpp')
# Paths in the binaries begin at the top of the tree, so they are the same wherever it lies.
add_project_arguments(cxx.get_supported_arguments('-fmacro-prefix-map=' + meson.project_source_root() + '/='),
  language: 'cpp')
if cxx.get_id() == 'clang'
  # It reports what std::stable_sort uses in Debian's libstdc++. GCC reports what Pipit uses.
  add_project_arguments('-Wno-deprecated-declarations', language: 'cpp')
endif
if cxx.get_id() == 'gcc'
  # glibc never unloads a plugin that exports a "unique" symbol, as GCC makes of the standard library's inline variables.
  add_project_arguments('-fno-gnu-unique', language: 'cpp')
endif
if get_option('unity') != 'off' and cxx.get_id() == 'gcc'
  # It counts only types of the file that it was called with as those of one file.
  add_project_arguments('-Wno-subobject-linkage', language: 'cpp')
endif

drop_unused = host_machine.system() == 'darwin' ? '-Wl,-dead_strip' : '-Wl,--gc-sections'
standard_library = cxx.get_define('_LIBCPP_VERSION', prefix: '#include <version>') == '' ? 'stdc++' : 'c++'
optimised = get_option('optimization') in ['s', '2', '3']
if optimised
  # Debuggers and profilers need the tables. On some CPUs, code without exceptions has none by default.
  add_project_arguments('-funwind-tables', language: 'cpp')
  # Without exceptions this inline function aborts. Under its own name it could replace the copy of a program.
  add_project_arguments('-D__throw_bad_variant_access=__pipit_bad_variant_access', language: 'cpp')
  # Without this macro, libstdc++ stores no type name for each lambda in a std::function, which saves 3 % of the size.
  # Unlike -fno-rtti, it keeps the type information of classes, which UBSan reads in the programs that embed Pipit.
  if standard_library == 'stdc++'
    add_project_arguments('-U__cpp_rtti', cxx.get_id() == 'clang' ? '-Wno-builtin-macro-redefined' : [], language: 'cpp')
  endif
  # On x86, GCC clears structures by `rep stos`, which takes longer to start than memset() takes for them. Code built for size
  # also copies strings that way, and the linker may choose its copy of a template for all folders.
  add_project_arguments(cxx.get_supported_arguments('-mstringop-strategy=libcall'), language: 'cpp')
  # The linker drops unused code. It would take memory, too, because the kernel maps the pages around code that runs.
  add_project_arguments('-ffunction-sections', '-fdata-sections', language: 'cpp')
  add_project_link_arguments(drop_unused, language: 'cpp')
  if cxx.get_id() == 'gcc'
    # It would refer to the likely targets of indirect calls, and so link parts that a program has not chosen.
    add_project_arguments('-fno-devirtualize-speculatively', '-fno-speculatively-call-stored-functions', language: 'cpp')
  endif
endif

if get_option('fuzz')
  fuzz_flags = ['-fsanitize=fuzzer-no-link,address,undefined', '-fno-omit-frame-pointer']
  add_project_arguments(fuzz_flags, language: 'cpp')
  add_project_link_arguments(fuzz_flags, language: 'cpp')
endif

# As in server/include/pipit/parts.h: the chosen parts, and those that they bring.
chosen_parts = get_option('parts')
foreach part, brought : {'fronts': ['leaf', 'history', 'presence'], 'outbox': ['leaf', 'jetstream'],
                         'history': ['jetstream'], 'mqtt': get_option('mqtt').allowed() ? ['jetstream'] : []}
  chosen_parts += part in chosen_parts ? brought : []
endforeach
has_part = {}
foreach part, allowed : {'jetstream': get_option('jetstream'), 'mqtt': get_option('mqtt').allowed(),
                         'history': get_option('jetstream'), 'presence': true, 'http': get_option('websocket'),
                         'tokens': true, 'fronts': get_option('jetstream'), 'monitor': true,
                         'outbox': get_option('jetstream'), 'leaf': true}
  has_part += {part: allowed and part in chosen_parts}
endforeach

linked = static_broker ? {'static': true} : {}
threads = dependency('threads')
# CPUs without 64-bit atomic instructions, such as ARMv6, call a library.
needs_libatomic = not cxx.links('''#include <atomic>
  std::atomic<long long> number;
  int main() { return number.fetch_add(1) == number.exchange(2); }''', name: '64-bit atomics without libatomic')
if needs_libatomic
  threads = declare_dependency(dependencies: [threads, cxx.find_library('atomic')])
endif
libuv = dependency(static_broker ? ['libuv-static', 'libuv'] : 'libuv', version: '>=1.43', kwargs: linked)
unused = dependency('', required: false)
simdjson = has_part['jetstream'] ? dependency('simdjson', version: '>=3.0', required: false, kwargs: linked) : unused
if has_part['jetstream'] and not simdjson.found()
  error('Pipit needs simdjson 3.0 or newer. Where the system has none or an older one, build it ' +
        'from https://github.com/simdjson/simdjson, and name the folder of its simdjson.pc in PKG_CONFIG_PATH.')
endif
xxhash = dependency('libxxhash', kwargs: linked)
libmd = dependency('libmd', kwargs: linked)
lz4 = has_part['jetstream'] ? dependency('liblz4', kwargs: linked) : unused
zlib = get_option('websocket') ? dependency('zlib', required: get_option('deflate'), kwargs: linked) : unused
# Some systems ship these two without a file for pkg-config. They are then looked for in the prefixes, by CMake, and by
# the compiler.
prefixes = get_option('cmake_prefix_path') + (host_machine.system() == 'darwin' ? ['/opt/homebrew'] : [])
library_folders = []
snappy = unused
wslay = unused
foreach name, header : (has_part['jetstream'] ? {'snappy': 'snappy-c.h'} : {}) + (
                        get_option('websocket') ? {'wslay': 'wslay/wslay.h'} : {})
  found = dependency(name == 'wslay' ? ['libwslay', name] : name, method: 'pkg-config', required: false, kwargs: linked)
  foreach prefix : prefixes
    if not found.found() and import('fs').is_file(prefix / 'include' / header)
      found = declare_dependency(compile_args: ['-isystem' + prefix / 'include'],
        dependencies: cxx.find_library(name, dirs: prefix / 'lib', kwargs: linked))
      library_folders += prefix / 'lib'
    endif
  endforeach
  found = found.found() ? found : dependency(name, method: 'cmake', required: false, kwargs: linked)
  set_variable(name, found.found() ? found : cxx.find_library(name, has_headers: [header], kwargs: linked))
endforeach
# The broker takes OpenSSL, or else mbed TLS. The library has both, and each process chooses one.
tls_wish = get_option('tls')
if tls_wish == 'auto' and get_option('auto_features').disabled()
  tls_wish = 'disabled'
  warning('TLS is left out, because tls is auto and auto_features is disabled')
endif
if windows and tls_wish != 'disabled'
  assert(tls_wish != 'openssl', 'on Windows, TLS is by mbed TLS')
  tls_wish = 'mbedtls'
endif
# In other prefixes (Conan, vcpkg) it is found by its files for pkg-config or CMake. Debian's 2.28 comes
# without either. 4 has another API, and 3.6.0 drops input after a session ticket.
mbedtls = []
mbedtls_found = tls_wish not in ['disabled', 'openssl']
if mbedtls_found
  foreach name, header : {'mbedtls': 'mbedtls/ssl.h', 'mbedx509': 'mbedtls/x509_crt.h',
                          'mbedcrypto': 'mbedtls/pk.h'}
    part = dependency(name, 'MbedTLS', modules: 'MbedTLS::' + name, required: false, kwargs: linked)
    if not part.found()
      part = cxx.find_library(name, has_headers: [header], required: tls_wish == 'mbedtls', kwargs: linked)
    endif
    mbedtls += part
    mbedtls_found = mbedtls_found and part.found()
  endforeach
endif
# Reactors and handshakes share keys: without its locks they would be used by two threads at once.
foreach need, condition : {
    'version 2.28 or 3.6.1+': '(MBEDTLS_VERSION_MAJOR == 2 ? MBEDTLS_VERSION_NUMBER >= 0x021C0000 : ' +
                           'MBEDTLS_VERSION_MAJOR == 3 && MBEDTLS_VERSION_NUMBER >= 0x03060100)',
    'a build with MBEDTLS_THREADING_C': 'defined(MBEDTLS_THREADING_C)'}
  if mbedtls_found and not cxx.compiles('#include <mbedtls/version.h>\n#if !' + condition + '\n#error\n#endif',
      dependencies: mbedtls, name: 'mbed TLS is ' + need)
    assert(tls_wish != 'mbedtls', 'Pipit needs ' + need + ' of mbed TLS; -Dtls=openssl does without it')
    message('This mbed TLS is passed over for OpenSSL, because Pipit needs', need)
    mbedtls_found = false
  endif
endforeach
mbedtls = mbedtls_found ? mbedtls : []
# Only the static broker links it. Other builds load the library when TLS is used.
openssl = unused
if tls_wish not in ['disabled', 'mbedtls']
  openssl = dependency('openssl', version: '>=3.0', required: tls_wish == 'openssl', kwargs: linked)
endif
tls_found = mbedtls_found or openssl.found()
if not tls_found and tls_wish != 'disabled'
  assert(tls_wish == 'auto', 'tls needs mbed TLS 2.28 or 3.6.1, or OpenSSL 3; -Dtls=disabled leaves TLS out')
  warning('TLS is left out, because there is no mbed TLS 2.28 or 3.6.1, and no OpenSSL 3')
endif
libcrypt = dependency('libcrypt', required: get_option('bcrypt'), kwargs: linked)
sodium = dependency('libsodium', required: get_option('nkeys').disable_auto_if(not has_part['tokens']), kwargs: linked)
# Pipit's headers include those of libraries, so every file gets the folders of all of them. Their warnings are not ours.
foreach library : [libuv, simdjson, xxhash, libmd, lz4, snappy, wslay, zlib, openssl, libcrypt, sodium] + mbedtls
  if library.found() and library.type_name() != 'library'
    add_project_dependencies(library.partial_dependency(compile_args: true, includes: true).as_system(), language: 'cpp')
  endif
endforeach

config = configuration_data()
config.set_quoted('PIPIT_VERSION', meson.project_version())
config.set_quoted('PIPIT_NATS_VERSION', '2.15.4')
config.set10('PIPIT_WEBSOCKET', get_option('websocket'))
config.set10('PIPIT_WS_FAST_LANE', get_option('ws_fast_lane'))
config.set10('PIPIT_DEFLATE', zlib.found())
config.set10('PIPIT_BCRYPT', libcrypt.found())
config.set10('PIPIT_NKEYS', sodium.found())
config.set10('PIPIT_TLS', tls_found)
foreach part, is_built : has_part
  config.set10('PIPIT_' + part.to_upper(), is_built)
endforeach
configure_file(output: 'pipit_config.h', configuration: config)
build_root = include_directories('.')
public_headers = include_directories('server/include')

# The arguments of a static library. Code that runs once, or on request, is optimised for size in a release:
# it is half of all code, and an idle broker pays for its pages that lie beside one in use.
small = get_option('optimization') in ['2', '3'] ? ['optimization=s'] : []
# A unity build compiles a library as one file. Meson 1.0 cannot link a library whose files fill its last part exactly.
one_part = ['unity_size=1000']
folder_library = {'include_directories': [build_root, public_headers], 'implicit_include_directories': false,
                  'cpp_pch': meson.project_source_root() / 'server/pch/standard.h'}
# Pipit throws nothing, and the code that cleans up after an exception is a twelfth of a release. Debug builds keep it:
# they inline nothing, so the linker could give a program Pipit's copy of a function of the standard library.
no_exceptions = optimised ? ['cpp_eh=none'] : []
for_speed = folder_library + {'override_options': one_part + no_exceptions}
for_size = folder_library + {'override_options': one_part + no_exceptions + small}
# For files that catch the error of std::thread, and for those that hold locks while they call the program.
for_speed_with_exceptions = folder_library + {'override_options': one_part}
for_size_with_exceptions = folder_library + {'override_options': one_part + small}
# Only the platform folders ask glibc for a 64-bit time_t, which their headers do not show. For all of Pipit it would
# change structures of the TLS libraries.
for_platform = {'include_directories': [build_root, public_headers], 'implicit_include_directories': false,
                'override_options': one_part, 'cpp_args': ['-Wconversion', '-D_TIME_BITS=64']}
# Packed relocations take 130 KB less of the file and of the memory. The loader knows them from glibc 2.36 on.
# lld packs them from version 15 on, which also brought --package-metadata. Older ones accept the argument, and warn.
linker_packs = (cxx.get_linker_id() == 'ld.bfd' or
                cxx.get_linker_id() == 'ld.lld' and cxx.has_link_argument('-Wl,--package-metadata={}'))
packs = linker_packs and cxx.compiles('''#include <features.h>
  static_assert(__GLIBC_PREREQ(2, 36));''', name: 'glibc is 2.36 or newer')
pack_relocations = packs ? cxx.get_supported_link_arguments('-Wl,-z,pack-relative-relocs') : []
# lld keeps one copy of equal functions. Only clang tells it whose addresses are compared.
fold_code = optimised and cxx.get_id() == 'clang' and cxx.get_linker_id() == 'ld.lld' ? ['-Wl,--icf=safe'] : []
# A crash report names the build id, which identifies the symbol file.
build_id = host_machine.system() == 'linux' ? cxx.get_supported_link_arguments('-Wl,--build-id=sha1') : []

subdir('server/pch')
subdir('protocol')
subdir('transport')
subdir('server/router')
subdir('server/buffers/budget')
subdir('jetstream')
subdir('server')

subdir('server/include')

# For CMakeLists.txt, which does not know the versioned names of shared libraries.
alias_target('libraries', [pipit_library] + (is_variable('pipit_c') ? [pipit_c] : []))

# Tests that compile a program, or set up another build, use the compiler of this one.
compiler_command = []
foreach word : cxx.cmd_array()
  compiler_command += word.endswith('ccache') ? [] : word
endforeach
python_env = {'PYTHONPATH': meson.project_source_root(), 'PYTHONDONTWRITEBYTECODE': '1', 'CXX': ' '.join(compiler_command)}

# Declared here so that it lands at <build folder>/pipit. One file: it has the library inside.
if not meson.is_subproject()
  pipit = executable('pipit', 'server/process/pipit_main.cc', process_resources,
    dependencies: [server_without_tls, tls_of_broker],
    link_args: fold_code + build_id + (static_broker ? ['-static'] : pack_relocations),
    override_options: small, install: true)
  man_page = files('docs/pipit.1')
  if not windows
    install_man(man_page)
    subdir('tests/install')
  endif
endif

if get_option('tests') and not meson.is_subproject()
  foreach part, is_built : has_part
    assert(is_built or part in ['mqtt', 'http'], 'the tests need the part ' + part + ': add -Dtests=false')
  endforeach
  subdir('docs/examples')
  subdir('tests')
elif not meson.is_subproject() and import('fs').is_dir('docs/examples')
  subdir('docs/examples')
endif
# bench/instructions.py runs it beside a release broker, whose build has no benchmarks.
if not meson.is_subproject() and import('fs').is_dir('bench')
  executable('count_deliveries', 'bench/count_deliveries.cc', dependencies: server, build_by_default: false)
endif
if get_option('benchmarks') and not windows and not meson.is_subproject()
  subdir('bench')
endif
