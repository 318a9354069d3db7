# With -Dshared_pch=true, clang parses Pipit's most used headers once for each group of libraries that have the same flags.
# Meson's b_pch makes one for each library, which saves nothing in a unity build.
# shared_pch[FOLDER][KIND] is a dependency for the libraries of FOLDER that are built with the arguments for_KIND.
shared_pch = {}
uses_shared_pch = get_option('shared_pch') and cxx.get_id() == 'clang'
assert(not uses_shared_pch or not get_option('b_pch'), '-Dshared_pch=true needs -Db_pch=false')
foreach folder : ['server', 'jetstream']
  groups = {}
  foreach kind : optimised ? ['speed', 'size'] : ['all']
    group = declare_dependency()
    if uses_shared_pch
      header = custom_target(f'@folder@_@kind@.pch', input: ['precompile.py', folder + '.h'],
        output: f'@folder@_@kind@.pch', depfile: f'@folder@_@kind@.pch.d',
        command: [find_program('python3'), '@INPUT@', '@OUTPUT@', '@DEPFILE@'])
      group = declare_dependency(sources: header, compile_args: ['-include-pch', f'server/pch/@folder@_@kind@.pch'])
    endif
    groups += {kind: group}
  endforeach
  # In an optimised build, too few libraries have exceptions to pay for a header of their own.
  with_exceptions = groups.get('all', declare_dependency())
  shared_pch += {folder: {'speed': groups.get('speed', with_exceptions), 'size': groups.get('size', with_exceptions),
                          'speed_with_exceptions': with_exceptions, 'size_with_exceptions': with_exceptions}}
endforeach
