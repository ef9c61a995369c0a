//! Reads the properties of XML files in their order, and follows `xi:include`.

use std::io::Read as _;
use std::path::{Path, PathBuf};

use roxmltree::{Document, Node, ParsingOptions};

use super::values::local_path;
use super::{Error, encoding, entities};

/// Limit of all files together, with their includes and entities, bytes.
const MAX_BYTES: usize = 32 << 20;

/// Limit of files that are read. One that is included twice counts twice.
const MAX_FILES: usize = 10_000;

/// Limit of the levels of includes.
const MAX_DEPTH: usize = 32;

/// Limit of the elements and texts in a file.
const MAX_NODES: u32 = 1 << 20;

pub struct Property {
    pub name: String,
    /// `None` for an empty element, which leaves an earlier value in place.
    pub value: Option<String>,
    pub is_final: bool,
}

#[derive(Default)]
pub struct Contents {
    pub properties: Vec<Property>,
    pub missing_includes: Vec<PathBuf>,
}

/// Reads `files`. Relative includes start at `directory`, also those of included files.
pub fn read(directory: &Path, files: &[PathBuf]) -> Result<Contents, Error> {
    let mut reader = Reader {
        directory,
        open_files: Vec::new(),
        bytes_left: MAX_BYTES,
        files_left: MAX_FILES,
        contents: Contents::default(),
    };
    files.iter().try_for_each(|path| reader.read_file(path))?;
    Ok(reader.contents)
}

struct Reader<'a> {
    directory: &'a Path,
    /// The file that is being read, after those that include it.
    open_files: Vec<PathBuf>,
    bytes_left: usize,
    files_left: usize,
    contents: Contents,
}

impl Reader<'_> {
    fn read_file(&mut self, path: &Path) -> Result<(), Error> {
        let invalid = |problem: String| Error::file(path, problem);
        let real_path = path.canonicalize().map_err(|error| Error::file(path, error))?;
        if self.open_files.contains(&real_path) {
            return Err(invalid("it includes itself, directly or through other files".into()));
        }
        if self.open_files.len() == MAX_DEPTH {
            return Err(invalid(format!("includes have more than {MAX_DEPTH} levels")));
        }
        let text = self.load(path).map_err(invalid)?;
        let text = self.with_external_entities(path, text).map_err(invalid)?;
        let options =
            ParsingOptions { allow_dtd: true, nodes_limit: MAX_NODES, entity_resolver: None };
        let document = Document::parse_with_options(&text, options)
            .map_err(|error| invalid(format!("it is not valid XML: {error}")))?;
        self.open_files.push(real_path);
        self.visit(path, document.root_element())?;
        self.open_files.pop();
        Ok(())
    }

    fn load(&mut self, path: &Path) -> Result<String, String> {
        self.files_left = (self.files_left.checked_sub(1))
            .ok_or_else(|| format!("the configuration includes more than {MAX_FILES} files"))?;
        // Opening a pipe could wait for ever.
        if !path.metadata().map_err(|error| error.to_string())?.is_file() {
            return Err("it is not a regular file".into());
        }
        let mut bytes = Vec::new();
        std::fs::File::open(path)
            .and_then(|file| file.take(self.bytes_left as u64 + 1).read_to_end(&mut bytes))
            .map_err(|error| error.to_string())?;
        self.bytes_left = (self.bytes_left.checked_sub(bytes.len()))
            .ok_or_else(|| format!("the configuration has more than {} MiB", MAX_BYTES >> 20))?;
        encoding::decode(&bytes)
    }

    /// Inserts the files of external entities, and checks the size of all entities.
    fn with_external_entities(&mut self, path: &Path, text: String) -> Result<String, String> {
        let declared = entities::declared(&text)?;
        if declared.is_empty() {
            return Ok(text);
        }
        let mut external = entities::External::new();
        for entity in declared.iter().filter(|entity| entity.is_external) {
            let loaded = file_of(entity.literal).and_then(|relative| {
                let file = path.parent().unwrap_or(self.directory).join(relative);
                self.load(&file).map_err(|problem| format!("{}: {problem}", file.display()))
            });
            external.entry(entity.name).or_insert(loaded);
        }
        let internal = declared.iter().filter(|entity| !entity.is_external);
        let loaded =
            external.iter().filter_map(|(name, text)| Some((*name, text.as_deref().ok()?)));
        let all: Vec<_> =
            internal.map(|entity| (entity.name, entity.literal)).chain(loaded).collect();
        entities::spend(&text, &all, &mut self.bytes_left).ok_or_else(|| {
            format!("its entities form a loop, or expand to more than {} MiB", MAX_BYTES >> 20)
        })?;
        entities::insert(&text, &external)
    }

    /// As in Hadoop, only local names count, and properties can be at any level.
    fn visit(&mut self, path: &Path, root: Node<'_, '_>) -> Result<(), Error> {
        let mut pending = vec![root];
        while let Some(element) = pending.pop() {
            let inner = match (element.tag_name().name(), element.attribute("href")) {
                ("include", Some(href)) => self.include(path, element, href)?,
                ("property", _) => {
                    self.contents.properties.extend(property(element));
                    Some(element)
                }
                _ => Some(element),
            };
            pending
                .extend(inner.iter().flat_map(|it| it.children().rev()).filter(Node::is_element));
        }
        Ok(())
    }

    /// Reads the included file. Returns the fallback if the file does not exist.
    fn include<'a, 'text>(
        &mut self,
        path: &Path,
        element: Node<'a, 'text>,
        href: &str,
    ) -> Result<Option<Node<'a, 'text>>, Error> {
        let file =
            self.directory.join(file_of(href).map_err(|problem| Error::file(path, problem))?);
        if file.try_exists().map_err(|error| Error::file(&file, error))? {
            return self.read_file(&file).map(|()| None);
        }
        let fallback = child(element, "fallback").ok_or_else(|| {
            Error::file(path, format!("it includes {}, which does not exist", file.display()))
        })?;
        self.contents.missing_includes.push(file);
        Ok(Some(fallback))
    }
}

/// The error does not repeat the URL, which can have a password.
fn file_of(reference: &str) -> Result<PathBuf, String> {
    local_path(reference).ok_or_else(|| {
        "it refers to a URL, and only local files are read. Save that file, and refer to its path"
            .to_owned()
    })
}

/// The last child with this name.
fn child<'a, 'text>(element: Node<'a, 'text>, name: &str) -> Option<Node<'a, 'text>> {
    element.children().rfind(|child| child.is_element() && child.tag_name().name() == name)
}

fn property(element: Node<'_, '_>) -> Option<Property> {
    let field = |name: &str| {
        // Comments divide a text into several nodes.
        let texts = child(element, name).into_iter().flat_map(|child| child.children());
        let text: String = texts.filter(Node::is_text).filter_map(|node| node.text()).collect();
        if text.is_empty() { element.attribute(name).map(str::to_owned) } else { Some(text) }
    };
    Some(Property {
        name: field("name")?.trim().to_owned(),
        value: field("value"),
        is_final: field("final").is_some_and(|text| text == "true"),
    })
}
